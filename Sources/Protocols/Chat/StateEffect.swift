/// An event that applying an entry reports to the node, in order.
public enum StateEffect: Equatable, Sendable {
    /// A request has its outcome. A duplicate gets the outcome of its first execution.
    case outcome(session: SessionID, sequence: UInt64, Outcome)
    /// A node's session is open. This has no sequence number, since the node had no session before.
    case nodeSessionOpened(node: NodeID, boot: Boot, SessionID)
    /// A node's session expired or was superseded by a later boot. Its room memberships ended too.
    case nodeSessionEnded(node: NodeID, SessionID)
    case chat(RoomEvent)

    public var roomEvent: RoomEvent? { if case .chat(let event) = self { event } else { nil } }
}

extension EntryEffects {
    package var roomEvents: [RoomEvent] { mutating get { updateEvents { $0 } } }

    @inline(__always)
    fileprivate mutating func updateEvents<Result>(_ body: (inout [RoomEvent]) -> Result) -> Result
    {
        events.update(default: [], body)
    }

    package mutating func unpacked() -> [StateEffect] {
        let events = roomEvents
        return list.map {
            switch $0 {
            case .outcome(let ticket, let outcome):
                .outcome(
                    session: ticket.session, sequence: ticket.sequence,
                    outcome.unpacked(from: answers.bytes))
            case .nodeSessionOpened(let node, let boot, let session):
                .nodeSessionOpened(node: node, boot: boot, session)
            case .nodeSessionEnded(let node, let session): .nodeSessionEnded(node: node, session)
            case .event(let index): .chat(events[index])
            }
        }
    }

    /// Writes the input of the rolling digest, which must never change.
    package mutating func write(to writer: inout ByteWriter) {
        let (events, answers) = (roomEvents, answers.bytes)
        for effect in list {
            switch effect {
            case .outcome(let ticket, let outcome):
                writer.bytes.append(atMost: 1 + 2 * ByteCursor.varintLimit) {
                    $0.put(byte: 1)
                    $0.put(varint: ticket.session.rawValue)
                    $0.put(varint: ticket.sequence)
                }
                outcome.write(from: answers, to: &writer)
            case .nodeSessionOpened(let node, let boot, let session):
                writer.write(kind: 2, node, boot, session)
            case .nodeSessionEnded(let node, let session): writer.write(kind: 3, node, session)
            case .event(let index):
                writer.write(byte: 4)
                events[index].write(to: &writer)
            }
        }
    }

    package mutating func removeAll() {
        list.removeAll(keepingCapacity: true)
        answers.bytes.removeAll(keepingCapacity: answers.bytes.capacity <= 64 << 10)
        updateEvents { if !$0.isEmpty { $0.removeAll(keepingCapacity: $0.capacity <= 1_024) } }
    }
}

extension AppliedEntry {
    /// Emits an event to the chat agent of every node.
    @inline(__always)
    mutating func emit(_ event: RoomEvent) {
        if let feature = event.feature, !version.supports(feature) { return }
        let index = effects.updateEvents {
            $0.append(event)
            return $0.count - 1
        }
        effects.list.append(.event(index: index))
    }

    /// The events among the effects from `position` on.
    mutating func roomEvents(from position: Int) -> [RoomEvent] {
        let events = effects.roomEvents
        return effects.list[position...].compactMap {
            if case .event(let index) = $0 { events[index] } else { nil }
        }
    }
}
