import Testing

@testable import ParleyQueues

@Suite("MessageTable")
struct MessageTableTests {
    private func message(bytes: Int = 200, group: String = "") -> QueuedMessage {
        var new = NewMessage(Array(repeating: UInt8(bytes % 256), count: bytes))
        (new.priority, new.options.group) = (bytes % 10, group)
        return QueuedMessage(new, origin: nil, at: .zero + .seconds(Int64(bytes)))
    }

    private func change(_ message: inout QueuedMessage, _ step: Int) {
        let time = ClusterTime.zero + .seconds(Int64(step))
        let states: [QueuedMessage.State] = [
            .ready, .delayed(until: time), .inFlight(7, .noCommand, until: time), .dead,
            .requeued(since: time),
        ]
        (message.state, message.startedAt) = (states[step % 5], time)
        message.deliveries += 1
        if step % 3 == 0 { message.details.progress = Array(repeating: 1, count: step % 900) }
    }

    @Test("random changes match a dictionary", arguments: UInt64(1)...3)
    func matchesModel(seed: UInt64) {
        var prng = Prng(seed: seed)
        var (table, model) = (MessageTable(), [UInt64: QueuedMessage]())
        var mostPacked = 0
        for step in 0..<3_000 {
            let number = prng.below(200)
            #expect(
                table[number] == model[number] && table.read(number) { copy $0 } == model[number])
            #expect(table.state(of: number) == model[number]?.state)
            #expect(table.contains(number) == (model[number] != nil))
            if prng.chance(step / 750 % 2 == 0 ? 1 : 19, in: 20) {
                #expect(table.remove(number) == model.removeValue(forKey: number))
            } else if model[number] != nil {
                table.update(number, inFlight: step % 4) { change(&$0, step) }
                change(&model[number]!, step)
            } else {
                let new = message(bytes: prng.int(in: 0..<1_200), group: step % 4 == 0 ? "g" : "")
                table.insert(new, number, inFlight: 0)
                model[number] = new
            }
            mostPacked = max(mostPacked, table.packedCount)
            if step % 100 == 0 { compare(table, model, from: number) }
        }
        #expect(mostPacked > 50)
    }

    private func compare(_ table: MessageTable, _ model: [UInt64: QueuedMessage], from: UInt64) {
        let numbers = model.keys.sorted()
        #expect(table.count == model.count && table.lastNumber == numbers.last)
        #expect(table.first == numbers.first.flatMap { model[$0] })
        #expect(table.map(\.value) == numbers.map { model[$0] })
        var rest = table.elements(from: from)
        #expect(Array(AnyIterator { rest.nextKey() }) == numbers.filter { $0 >= from })
        // Other messages are packed in this one.
        var reversed = MessageTable()
        for number in numbers.reversed() { reversed.insert(model[number]!, number, inFlight: 0) }
        #expect(reversed == table)
        reversed.update(from, inFlight: 0) { $0.deliveries += 1 }
        #expect((reversed == table) == (model[from] == nil))
    }

    @Test("a backlog is packed, also after all of it has been delivered and has failed")
    func backlogIsPacked() {
        var table = MessageTable()
        for number in UInt64(0)..<1_500 { table.insert(message(), number, inFlight: 0) }
        #expect(table.packedCount == 1_500 - MessageTable.shortLength)
        for number in 0..<1_500 {
            table.update(UInt64(number), inFlight: number) {
                $0.state = .inFlight(1, .noCommand, until: .zero)
            }
        }
        #expect(table.packedCount == 1_500 - MessageTable.maxLooseCount)
        for number in (0..<1_500).reversed() {
            table.update(UInt64(number), inFlight: number) { $0.state = .dead }
        }
        #expect(table.packedCount >= 1_500 - 2 * MessageTable.shortLength)
    }

    @Test("a large body is shared, not copied")
    func largeBodyIsShared() {
        var table = MessageTable()
        let large = message(bytes: 2_000)
        for number in UInt64(0)..<50 { table.insert(large, number, inFlight: 0) }
        let address = large.body.bytes?.withUnsafeBufferPointer(\.baseAddress) ?? nil
        #expect(table.count == 50 && address != nil)
        #expect(
            table.allSatisfy {
                $0.value.body.bytes?.withUnsafeBufferPointer(\.baseAddress) == address
            })
    }
}
