import Protocols
import Testing

@Suite("Reading and changing large values in place")
struct LendingTests {
    private struct Large: Equatable {
        var flag = true
        var numbers = [1, 2]
        var name = "large"
        let layout = PassedByAddress()
    }

    private struct Wrapper: InPlaceWrapper {
        typealias Wrapped = Large
        var large: Large
    }

    @Test("a struct that is passed by address is still a value")
    func valueSemantics() {
        var value = Large()
        let copy = value
        #expect(value == copy)
        value.numbers.append(3)
        #expect(copy.numbers == [1, 2] && value != copy)
    }

    @Test("a wrapper reads and changes the original")
    func wrapper() {
        var value = Large()
        Wrapper.modify(&value) { $0.large.numbers.append(3) }
        #expect(value == Large(numbers: [1, 2, 3]))
        #expect(Wrapper.read(value) { $0.large } == value)
    }

    @Test("an agent's context has the layout of the base")
    func contextLayout() {
        #expect(MemoryLayout<AgentContext>.size == MemoryLayout<NodeBase>.size)
        #expect(MemoryLayout<AgentContext>.alignment == MemoryLayout<NodeBase>.alignment)
    }
}
