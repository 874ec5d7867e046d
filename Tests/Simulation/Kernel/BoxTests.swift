import Protocols
import Testing

@Suite("Boxing and moving values")
struct BoxTests {
    @Test("a change to a box does not affect its copies")
    func valueSemantics() {
        var box = Box([1])
        let copy = box
        box.value.append(2)
        #expect(copy.value == [1])
        #expect(box == Box([1, 2]) && box != copy)
    }

    @Test("an optional box is created by its first update, and its copies stay as they were")
    func optional() {
        var box: Box<Int>?
        box.update(default: 10) { $0 += 1 }
        let copy = box
        box.update(default: 20) { $0 += 1 }
        #expect(copy?.value == 11 && box?.value == 12)
    }

    @Test("a change to a type-erased box does not affect its copies")
    func erased() {
        var box = AnyBox()
        box.update(default: 10) { $0 += 1 }
        var copy = box
        box.update(default: 20) { $0 += 1 }
        let values: [Int] = [copy.update(default: 0) { $0 }, box.update(default: 0) { $0 }]
        #expect(values == [11, 12])
    }

    @Test("an outbox hands over its effects in order", arguments: 0...3)
    func drain(count: Int) {
        var (outbox, drained) = (Outbox<Int>(), [Int]())
        for effect in 0..<count { outbox.emit(effect) }
        outbox.mark(.readAlone)
        let copy = outbox
        outbox.drain { drained.append($0) }
        #expect(drained == Array(0..<count) && copy.effects == drained)
        #expect(outbox == Outbox())
    }
}
