/// A client that watches a value, a register or a prefix never goes back to an older state, and ends
/// at the current one without waiting for its poll to time out.
///
/// The first part holds for all reads of one client. `LivenessChecker` reports the second under this
/// name.
package struct WatchChecker: RequestChecker {
    package static let name = "watchers"
    /// How many versions were compared with one that the client had seen before.
    package private(set) var exercised = 0

    private struct Reader: Hashable, Sendable {
        let client: ClientID
        let service: UInt8
    }

    private struct Sighting: Sendable {
        let version: UInt64
        /// The client has found the key absent since.
        var isGone = false
    }

    package var pendingRequests: [OperationID: ServiceMessage] = [:]
    private var sightings: [Reader: OrderedMap<TextKey, Sighting>] = [:]

    package init() {}

    package mutating func onRequest(_ request: ServiceMessage, at now: Instant) -> ServiceMessage? {
        let hasVersions = request.service == Cache.number || request.service == Registers.number
        return request.isQuery && hasVersions ? request : nil
    }

    package mutating func onAnswer(
        _ answer: ServiceMessage?, to query: ServiceMessage, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        guard let answer, let seen = SeenVersions(answer, to: query) else { return }
        let reader = Reader(client: client, service: query.service)
        var known = sightings.removeValue(forKey: reader) ?? OrderedMap()
        defer { sightings[reader] = known }
        for (key, version) in seen.present {
            if let last = known[key] {
                exercised += 1
                try Self.require(
                    version > last.version || version == last.version && !last.isGone,
                    "client \(client.rawValue) finds \(key.text) at version \(version), after it "
                        + "has seen version \(last.version)\(last.isGone ? " and its end" : "")")
            }
            known[key] = Sighting(version: version)
        }
        for (key, last) in known where !last.isGone && seen.version(of: key) == 0 {
            known[key] = Sighting(version: last.version, isGone: true)
        }
    }
}
