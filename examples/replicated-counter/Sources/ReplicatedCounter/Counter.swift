import ParleyReplication

/// A number that `Replicated<Counter>` keeps on several hosts.
public struct Counter: StateMachine, Hashable {
    public private(set) var value = 0

    public init() {}

    /// Adds `amount` and returns the sum. Adding 0 is a linearizable read.
    public mutating func apply(_ amount: Int) -> Int {
        // A trap here would stop every host, and again at each restart.
        value &+= amount
        return value
    }

    public var snapshot: Int { value }

    public init(snapshot: Int) { value = snapshot }
}
