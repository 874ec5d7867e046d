/// The content of a block that no member can read, in terms that are the same on all of them.
public enum BlockLoss: Wire {
    /// The first messages of a block of history.
    case messages(room: UniqueID, Range<UInt64>)
    /// A block of the `PayloadStore`.
    case payloads(block: UInt64)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .messages(let room, let range):
            writer.write(kind: 1, room, range.lowerBound, range.upperBound)
        case .payloads(let block): writer.write(kind: 2, block)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 1:
            let (room, first, end) = try (reader.uniqueID(), reader.number(), reader.number())
            guard first < end else { throw .malformed }
            self = .messages(room: room, first..<end)
        case 2: self = .payloads(block: try reader.read())
        default: throw .malformed
        }
    }
}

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
    /// What is lost with a stored copy, and with any that extends to the message before `end`. Nil
    /// if the state does not use the copy.
    package func loss(of reference: BlockReference, extendedTo end: UInt64 = 0) -> BlockLoss? {
        guard services.storedBlock(at: reference) == reference else { return nil }
        guard case .history(let room) = reference.owner else {
            return .payloads(block: reference.number)
        }
        return rooms.sequences(in: reference).map {
            .messages(room: room, $0.lowerBound..<max($0.upperBound, end))
        }
    }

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

    /// Gives up a block outside the log, for the state of a new cluster.
    package mutating func giveUp(_ loss: BlockLoss) {
        var entry = AppliedEntry(
            index: applied.index, stamp: stamp, epoch: epoch, version: effectiveVersion,
            members: members, ticket: .noCommand, limits: limits, effects: [], firstEffect: 0)
        services.giveUp(loss, &entry)
        settle(&entry)
    }
}
