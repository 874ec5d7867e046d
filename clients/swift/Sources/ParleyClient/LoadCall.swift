import Foundation

/// One call of `cache.load`. Of those that overlap, one loads, and the others get its outcome.
///
/// A loader cannot outlive its call. So if that is canceled, another call runs its own loader.
@Loop
final class LoadCall {
    /// The calls of one client for one key.
    @Loop
    final class Group {
        /// They have no outcome yet.
        fileprivate var calls: [ObjectIdentifier: LoadCall] = [:]
        fileprivate var loading: LoadCall?
        fileprivate let changed = AsyncCondition()
    }

    private let cluster: Cluster
    private let key: Data
    private let group: Group
    /// An entry as JSON, because the calls may decode it as different types.
    private var outcome: Result<Data, any Error>?

    /// The caller must call `end`.
    init(_ key: String, of cluster: Cluster) {
        self.key = Data(key.utf8)
        self.cluster = cluster
        group = cluster.loading[self.key] ?? Group()
        cluster.loading[self.key] = group
        group.calls[ObjectIdentifier(self)] = self
    }

    /// Returns the entry that another call has loaded, or nil when it is this call's turn to load.
    func wait() async throws -> Data? {
        try await group.changed.wait { outcome != nil || group.loading == nil }
        if let outcome { return try outcome.get() }
        try Task.checkCancellation()
        group.loading = self
        return nil
    }

    /// The calls that have begun so far. Later ones may follow a deletion, so they must not get
    /// what the next step of the load finds.
    var overlapping: [LoadCall] { Array(group.calls.values) }

    /// Ends the load. The other calls start over.
    func share(_ entry: Data, with calls: [LoadCall]) { finish(calls, with: .success(entry)) }

    func fail(with error: any Error) {
        if group.loading === self { finish(overlapping, with: .failure(error)) }
    }

    func end() {
        group.calls[ObjectIdentifier(self)] = nil
        if group.calls.isEmpty, cluster.loading[key] === group { cluster.loading[key] = nil }
        if group.loading === self { finish([], with: nil) }
    }

    private func finish(_ calls: [LoadCall], with outcome: Result<Data, any Error>?) {
        for call in calls {
            call.outcome = outcome
            group.calls[ObjectIdentifier(call)] = nil
        }
        group.loading = nil
        group.changed.notify()
    }
}
