// Access to the room events among an entry's effects. `EntryEffects` cannot name their type, so the
// methods that need it are here, including the one that writes all effects for the digest.
extension EntryEffects {
    @inline(__always)
    fileprivate mutating func updateEvents<Result>(_ body: (inout [RoomEvent]) -> Result) -> Result
    {
        events.update(default: [], body)
    }

    package mutating func swapEvents(with other: inout [RoomEvent]) {
        updateEvents { swap(&$0, &other) }
    }

    /// Writes the input of the rolling digest, which must never change.
    package mutating func write(to writer: inout ByteWriter) {
        var events: [RoomEvent] = []
        swapEvents(with: &events)
        defer { swapEvents(with: &events) }
        for effect in list {
            switch effect {
            case .outcome(let ticket, let outcome):
                writer.bytes.append(atMost: 1 + 2 * ByteCursor.varintLimit) {
                    $0.put(byte: 1)
                    $0.put(varint: ticket.session.rawValue)
                    $0.put(varint: ticket.sequence)
                }
                outcome.write(from: answers.bytes, to: &writer)
            case .nodeSessionOpened(let node, let boot, let session):
                writer.write(kind: 2, node, boot, session)
            case .nodeSessionEnded(let node, let session): writer.write(kind: 3, node, session)
            case .event(let index):
                writer.write(byte: 4)
                events.withElement(at: index) { $0.write(to: &writer) }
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
        if let rule = event.silencingRule, replays(rule) { return }
        let index = effects.updateEvents {
            $0.append(event)
            return $0.count - 1
        }
        effects.list.append(.event(index: index))
    }

    /// The events among the effects from `position` on.
    mutating func roomEvents(from position: Int) -> [RoomEvent] {
        let events = effects.updateEvents { $0 }
        return effects.list[position...].compactMap {
            if case .event(let index) = $0 { events[index] } else { nil }
        }
    }
}
