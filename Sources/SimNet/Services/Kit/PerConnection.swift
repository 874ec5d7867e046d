/// One value for each client connection of each node.
///
/// It cannot be iterated, because the order of a `Dictionary` differs between processes.
public struct PerConnection<Value: Sendable>: Sendable {
    private var nodes = PerNode<[ConnectionID: Value]>([:])
    private let initial: Value

    /// Connections have the value `initial` until they are updated, and again after their removal.
    public init(_ initial: Value) { self.initial = initial }

    public subscript(id: NodeID, connection: ConnectionID) -> Value {
        nodes[id][connection] ?? initial
    }

    /// Changes one value in place.
    public mutating func update(
        _ id: NodeID, _ connection: ConnectionID, _ change: (inout Value) -> Void
    ) {
        nodes.update(id) { [initial] in change(&$0[connection, default: initial]) }
    }

    public mutating func remove(_ id: NodeID, _ connection: ConnectionID) {
        nodes.update(id) { $0[connection] = nil }
    }

    public mutating func removeAll(of id: NodeID) { nodes[id] = [:] }
}
