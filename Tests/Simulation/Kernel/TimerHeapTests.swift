import Protocols
import Testing

@testable import ParleyKernel

@Suite("TimerHeap")
struct TimerHeapTests {
    @Test(
        "deadlines pop in sorted order, also after rescheduling and canceling",
        arguments: 1...5)
    func model(seed: UInt64) {
        var prng = Prng(seed: seed)
        var heap = TimerHeap<UInt64, UInt64>()
        var model: [UInt64: UInt64] = [:]
        var now: UInt64 = 0
        for _ in 0..<5_000 {
            let id = prng.below(60)
            switch prng.below(8) {
            case 0..<4:
                let time = now + prng.below(50)
                heap.schedule(id, at: time)
                model[id] = time
            case 4, 5:
                heap.cancel(id)
                model[id] = nil
            case 6:
                now += prng.below(20)
                let limit = Int(prng.below(5))
                var taken: [[UInt64]] = []
                while taken.count < limit, let (id, time) = heap.popFirst(through: now) {
                    taken.append([time, id])
                }
                let due = model.filter { $0.value <= now }.map { [$0.value, $0.key] }
                    .sorted { $0.lexicographicallyPrecedes($1) }.prefix(limit)
                #expect(taken == Array(due))
                for pair in due { model[pair[1]] = nil }
            default:
                #expect(heap.time(of: id) == model[id])
            }
            #expect(heap.next == model.values.min())
            #expect(heap.count == model.count)
        }
        var fresh = TimerHeap<UInt64, UInt64>()
        for (id, time) in model.sorted(by: { $0.key > $1.key }) { fresh.schedule(id, at: time) }
        #expect(fresh == heap)
    }

    @Test("a modified copy shares all but a few blocks with the original")
    func copies() {
        var heap = TimerHeap<Int, Int>()
        for id in 0..<10_000 { heap.schedule(id, at: id) }
        func blocks(_ heap: TimerHeap<Int, Int>) -> Set<Int> {
            let addresses = heap.order.blocks.map { block in
                block.keys.withUnsafeBufferPointer { Int(bitPattern: $0.baseAddress) }
            }
            return Set(addresses)
        }
        let original = heap
        heap.schedule(0, at: 10_000)
        #expect(blocks(original).count == 40)
        #expect(blocks(original).subtracting(blocks(heap)).count <= 2)
        #expect(original.next == 0 && heap.next == 1)
    }

    @Test("rescheduling a deadline repeatedly does not grow the heap")
    func moving() {
        var heap = TimerHeap<Int, Int>()
        for time in 0..<100_000 { heap.schedule(time % 3, at: time) }
        #expect(heap.count == 3)
        #expect(heap.next == 99_997)
        #expect(heap.popFirst(through: 99_996) == nil)
        #expect(heap.popFirst(through: 99_997)?.id == 1)
    }
}
