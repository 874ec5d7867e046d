/// What an upload has reserved in the cluster. Unless that is removed after a failure, it counts
/// against the quota for a day, and the caller has no way to resume it.
@Loop
final class UploadRemains {
    nonisolated let late = LateResponses()
    private let cluster: Cluster
    private var id: String?
    /// The request with an idempotency key, while it has no response. Repeating it yields the ID.
    private var unanswered: Request?
    /// The slot of that key, which no other call may use meanwhile.
    private var slot: Slot?

    nonisolated init(_ cluster: Cluster) { self.cluster = cluster }

    /// Takes over the key's slot.
    func onBegin(_ request: Request?, key: CallKey) {
        unanswered = request
        unanswered?.repeatCall(with: key)
        slot = key.slot
    }

    func onKeyAnswered() {
        unanswered = nil
        exchange(&slot, with: nil)?.release()
    }

    func onCreated(_ id: String) { self.id = id }

    /// Deletes the unfinished uploads, except the one that the caller gets. Nil if there are none.
    @discardableResult
    func remove(except kept: String?) -> Task<Void, any Error>? {
        guard id != kept || !late.isEmpty else {
            onKeyAnswered()
            return nil
        }
        return cluster.cleanups.start { [self] in
            defer { onKeyAnswered() }
            // This also lets a last piece land, which decides whether the image is complete.
            var ids = try await late.successes().compactMap(\.imageID) + [id]
            if late.isInDoubt, let unanswered {
                ids.append(try? await cluster.performCleanup(unanswered).imageID)
            }
            let unused = ids.compactMap { $0 }.filter { $0 != kept }
            await cluster.giveBack(Set(unused.map { .upload(id: $0) }))
        }
    }
}
