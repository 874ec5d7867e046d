// Finds the stored blocks that a request or entry needs.
//
// Names services: it asks `Rooms` for the blocks of histories. All others are found through `Service`.
extension ReplicatedState {
    /// The stored blocks that a command or query may read.
    package func blocks(readBy message: ServiceMessage) -> [BlockReference] {
        switch message.service {
        case Bulk.service: return message.bulk?.items.flatMap(blocks(readBy:)) ?? []
        case 0:
            let commands = message.batch?.commands.filter { $0.service == Chat.number }
            return commands?.flatMap { blocks(readBy: $0) } ?? []
        case Chat.number:
            if let command = message.command(to: Chat.self) {
                return rooms.blocks(readBy: command, of: message.key)
            }
            return message.chatQuery.map { rooms.blocks(readBy: $0, of: message.key) } ?? []
        case let service:
            guard message.isQuery else { return [] }
            return services.payloadBlocks(of: service) { $0.payloadBlocks(readByQuery: message) }
        }
    }

    private func blocks(readBy item: Bulk.Item) -> [BlockReference] {
        item.message.map { $0.service == Bulk.service ? [] : blocks(readBy: $0) } ?? []
    }

    package func blocks(readBy entry: Entry) -> [(caller: String?, blocks: [BlockReference])] {
        guard entry.kind == .command else { return [] }
        return Command.all(in: entry.payload).compactMap { command in
            if case .giveUp(.messages(let room, let range)) = command.operation {
                return (nil, rooms.blocks(readByGivingUp: range, in: room))
            }
            guard case .service(let message) = command.operation, !message.isQuery else {
                return nil
            }
            let needed = blocks(readBy: message)
            return needed.isEmpty ? nil : (command.caller, needed)
        }
    }

    package func evictedPayloads(readBy query: ServiceMessage) -> [BlockReference] {
        guard services.payloadSizes.evicted > 0 else { return [] }
        return blocks(readBy: query).filter { $0.owner == .payloads && isEvicted($0) }
    }

    func storedPayloads(_ numbers: [UInt64]) -> [BlockReference] {
        numbers.compactMap(services.payloads.reference)
    }

    func blocks(readBy purpose: PendingRead.Purpose, _ storage: NodeStorage) -> [BlockReference] {
        switch purpose {
        case .answer(let query, _), .notifyAgent(let query?): return blocks(readBy: query)
        case .deliver(let late):
            guard case .service(let command) = late.command.operation,
                case .answered(let answer) = late.outcome
            else { return [] }
            return services.blocks(readByAnswer: command.answered(answer)) {
                storage.isUnavailable($0, self)
            }
        case .retry, .notifyAgent(nil), .probe: return []
        }
    }

    /// The stored blocks that a request changes, each once. Pass a bulk's operations one by one.
    package func changedBlocks(of request: ClientRequest) -> [BlockName] {
        guard rooms.blockSizes.stored > 0 else { return [] }
        switch request {
        case .service(let message, _): return changedBlocks(of: CollectionOfOne(message))
        case .chat(.editMessage(let room, _, let number, _)),
            .chat(.deleteMessage(let room, _, let number)):
            return rooms.blocks(of: room, changedWith: number).map(\.name)
        default: return []
        }
    }

    func changedBlocks(of operations: some Sequence<ServiceMessage>) -> [BlockName] {
        var names = [BlockName]()
        var known = Set<BlockName>()
        for operation in operations
        where operation.service == Batch.service || operation.mayChangeMessage {
            for command in operation.batch?.commands ?? [operation] where command.mayChangeMessage {
                names += blocks(readBy: command).map(\.name).filter {
                    known.insert($0).inserted
                }
            }
        }
        return names
    }
}
