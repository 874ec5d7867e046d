import Protocols
import Testing

@Suite("Large machines are passed by address")
struct PassedByAddressTests {
    private func size<Value>(of value: Value) -> Int { MemoryLayout<Value>.size }

    /// The names of the structs in `value` that are large and contain no `PassedByAddress`.
    private func copiedParts(of value: Any) -> (names: [String], isMarked: Bool) {
        let mirror = Mirror(reflecting: value)
        guard mirror.displayStyle == .struct else { return ([], false) }
        if value is PassedByAddress { return ([], true) }
        let parts = mirror.children.map { copiedParts(of: $0.value) }
        let isMarked = parts.contains(where: \.isMarked)
        let isCopied = !isMarked && size(of: value) >= 512
        return (parts.flatMap(\.names) + (isCopied ? ["\(type(of: value))"] : []), isMarked)
    }

    @Test("every part of a node or a conversation with 512 bytes or more has the marker")
    func largeParts() throws {
        let configuration = NodeConfiguration(
            id: NodeID(1), members: [NodeID(1)], incarnation: Incarnation(1), boot: Boot(1), seed: 1
        )
        let node = try Node(configuration, durable: DurableState(), now: .zero)
        // A step only reads single fields of the configuration.
        #expect(copiedParts(of: node).names == ["NodeConfiguration"])
        let conversation = Conversation(kind: .http, limits: EdgeLimits(), at: .zero)
        #expect(copiedParts(of: conversation).names == [])
    }
}
