import LiveLoop
import LiveRoutes
import Protocols

/// Answers queries from the local replica.
/// Changes `deferredReadCount` and counters, and steps the node only to report unreadable blocks.
extension LiveNode {
    /// How many stale reads may wait for the disk. Each holds up to about 2 MiB of blocks.
    private static let maxDeferredReads = 4

    /// The caller must have authorized the request: no permissions are checked here. The `Age` field of
    /// the response bounds how stale the answer is.
    func answerFromReplica(
        _ request: ServiceRequest, then respond: @escaping (HTTPResponse) -> Void
    ) {
        counters.requests += 1
        let now = loop.now
        guard let age = withNode({ $0.copyAge(at: now) }) else {
            return respond(HTTPProblem(.unavailable).response)
        }
        guard let deferred = withNode({ $0.deferredAnswer(to: request.message, at: now) }) else {
            let answer = withNode { $0.answer(request.message, at: now) }
            return respond(response(answer, to: request, age: age))
        }
        guard deferredReadCount < Self.maxDeferredReads else {
            return respond(refuse(.pendingRequests))
        }
        deferredReadCount += 1
        readBlocks(deferred.missing.map(\.name)) { [unowned self] blocks in
            deferredReadCount -= 1
            respond(
                response(deferred.answer(with: blocks), to: request, age: age + (loop.now - now)))
        }
    }

    private func response(_ answer: ServiceMessage?, to request: ServiceRequest, age: Interval)
        -> HTTPResponse
    {
        guard let answer else { return HTTPProblem(.unavailable).response }
        let context = withNode {
            ResponseContext(
                request: request.message, isLocalRead: true, leader: $0.raft.leader,
                live: $0.liveMembers,
                index: answer.indexedQuery.map($0.state.fingerprint) ?? 0)
        }
        var response = request.response(answer, in: context)
        response.fields.append("Age", "\((age.milliseconds + 999) / 1_000)")
        return response
    }

    /// Reads blocks without loading them into the node's state. The node repairs damaged ones.
    func readBlocks(_ names: [BlockName], then completion: @escaping ([DataBlock]) -> Void) {
        storage.read(names) { [unowned self] found, _ in
            let readable = Set(found.map(\.name))
            let missing = names.filter { !readable.contains($0) }
            if !missing.isEmpty { step(.storage(.blocks(.missing(missing, ticket: 0)))) }
            completion(found)
        }
    }
}
