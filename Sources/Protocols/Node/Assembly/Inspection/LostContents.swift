/// A `BlockLoss` as an operator sees it.
package enum LostContents: Equatable, Sendable, CustomStringConvertible {
    case messages(room: UniqueID, name: String, first: UInt64, last: UInt64)
    /// Nil if the block is kept only to answer retries.
    case jobs(PayloadUsers?)

    package var description: String {
        switch self {
        case .messages(let room, let name, let first, let last):
            return "messages \(first) to \(last) of room \(name) (\(room))"
        case .jobs(nil): return "jobs that were already received with ack=auto"
        case .jobs(let users?):
            let jobs = users.all
            return jobs.count == 1
                ? "job \(jobs[0]) of queue \(users.key)"
                : "\(jobs.count) jobs of queue \(users.key), from \(jobs[0]) to \(jobs[jobs.count - 1])"
        }
    }
}

extension ReplicatedState {
    package func contents(of loss: BlockLoss) -> LostContents {
        switch loss {
        case .payloads(let block): .jobs(services.jobs(inBlock: block))
        case .messages(let id, let range):
            .messages(
                room: id, name: room(id)?.name ?? "",
                first: History.numberInEpoch(of: range.lowerBound),
                last: History.numberInEpoch(of: range.upperBound - 1))
        }
    }
}
