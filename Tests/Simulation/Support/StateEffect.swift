import Protocols

/// An `EntryEffects.Effect` with its content.
enum StateEffect: Equatable, Sendable {
    case outcome(session: SessionID, sequence: UInt64, Outcome)
    case nodeSessionOpened(node: NodeID, boot: Boot, SessionID)
    case nodeSessionEnded(node: NodeID, SessionID)
    case chat(RoomEvent)

    var roomEvent: RoomEvent? { if case .chat(let event) = self { event } else { nil } }
}

extension ReplicatedState {
    @discardableResult
    mutating func apply(_ entry: Entry, into effects: inout [StateEffect]) -> ApplyReport {
        var (packed, events) = (EntryEffects(), [RoomEvent]())
        let report = apply(entry, into: &packed)
        packed.swapEvents(with: &events)
        effects += packed.list.map { effect -> StateEffect in
            switch effect {
            case .outcome(let ticket, let outcome):
                .outcome(
                    session: ticket.session, sequence: ticket.sequence,
                    outcome.unpacked(from: packed.answers.bytes))
            case .nodeSessionOpened(let node, let boot, let session):
                .nodeSessionOpened(node: node, boot: boot, session)
            case .nodeSessionEnded(let node, let session): .nodeSessionEnded(node: node, session)
            case .event(let index): .chat(events[index])
            }
        }
        return report
    }
}
