// A final receive removes its jobs before its answer is built, and applying an entry never reads a
// block. So its node reads the blocks first, and names them in the command.
//
// Putting unreadable jobs back afterward would reorder groups, and duplicate jobs when a receive is
// retried.
//
// If a block is damaged, the receive gets 503 and removes nothing.
extension Queues {
    private static let blocksPerAnswer = 17

    /// The blocks of the next job, and further ones that a receive needs if up to `rivals` equal
    /// receives are applied before it. They suffice for at most this many full `answers`.
    package func blocks(toReceive count: Int, from name: String, rivals: Int, answers: Int)
        -> (first: [UInt64], further: [UInt64])
    {
        guard sealedQueues.contains(TextKey(name)), let queue = table[TextKey(name)] else {
            return ([], [])
        }
        let limit = answers * Self.blocksPerAnswer
        var reader = PayloadReader()
        var firstCount: Int?
        var bytes = 0
        for number in queue.index.next(count) where reader.blocks.count < limit {
            guard let body = queue.messages.read(number, { $0.body }) else { continue }
            _ = reader.read(body)
            firstCount = firstCount ?? reader.blocks.count
            bytes += body.count
        }
        guard let firstCount, let last = reader.blocks.last else { return ([], []) }
        let ahead = min(1 + bytes * rivals / maximumSnapshotChunk, limit)
        let following = queue.blocks?.value.uses.elements(from: last + 1).prefix(ahead).map(\.key)
        return (
            Array(reader.blocks[..<firstCount]),
            reader.blocks[firstCount...] + (following ?? []).filter { !reader.blocks.contains($0) }
        )
    }
}

extension Queue {
    @inline(__always)
    func isNextUnread(_ options: ReceiveOptions) -> Bool {
        guard let read = options.readBlocks, let number = index.next,
            case let span?? = messages.read(number, { $0.body.span })
        else { return false }
        return !span.blocks.allSatisfy(read.contains)
    }
}

extension ServiceMessage {
    /// True for a receive that asks for a single message.
    package var receivesOne: Bool {
        var reader = ByteReader(body)
        return service == Queues.number && !isQuery
            && (try? reader.byte()) == QueueCommand.receiveKind
            && (try? reader.signed()) == 1
    }

    /// Nil for other messages.
    package var finalReceive: ReceiveOptions? {
        guard body.first == QueueCommand.receiveKind, service == Queues.number, !isAnswer, !isQuery
        else { return nil }
        var reader = ByteReader(body, in: 1..<body.count)
        guard let options = try? ReceiveOptions(from: &reader) else { return nil }
        return options.isFinal && reader.remaining == 0 ? options : nil
    }
}
