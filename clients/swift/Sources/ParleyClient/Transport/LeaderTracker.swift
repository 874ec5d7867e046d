/// Finds the leader among a client's nodes, so that changes need not be forwarded.
///
/// A follower names the leader in its response to a change, and `/health` says which node has that
/// name. Such a search runs in the background, so no call is sent to a node on a guess.
@Loop
final class LeaderTracker {
    nonisolated static let header = "parley-leader"
    /// The seconds that the leader has to respond. An election takes about as long.
    nonisolated static let timeout = 0.5
    /// A short program would not gain from a search.
    private static let hintsBeforeSearch = 16
    /// Seconds after a search or a failure in which the same leader is not searched for again.
    private static let searchPause = 30.0

    private(set) var node: Node?
    private var hints = 0
    private var searchedName: String?
    private var pausedUntil = 0.0
    private var pendingProbes = 0

    nonisolated init() {}

    /// `follower` has forwarded a change to the leader called `name`.
    func onHint(_ name: String, from follower: Node, among nodes: [Node]) {
        guard node == nil else { return drop(follower) }
        hints = (hints + 1) % Self.hintsBeforeSearch
        guard hints == 0, pendingProbes == 0, name != searchedName || now() >= pausedUntil else {
            return
        }
        searchedName = name
        pausedUntil = now() + Self.searchPause
        for candidate in nodes where candidate !== follower {
            pendingProbes += 1
            spawn { [self] in
                defer { pendingProbes -= 1 }
                let answer = try await candidate.check("/health", within: Self.timeout)
                guard answer.status == 200, answer.json["node"].string == name else { return }
                if node == nil, !candidate.isRetired { node = candidate }
            }
        }
    }

    /// Stops sending changes to `failed`, if it was taken for the leader.
    func drop(_ failed: Node) {
        guard node === failed else { return }
        node = nil
        pausedUntil = now() + Self.searchPause
    }
}
