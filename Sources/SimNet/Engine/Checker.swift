/// A violated property, which fails the run.
public struct Violation: Error, Equatable, Sendable {
    /// The name of the checker that detected it.
    public var checker: String
    /// A description that includes the offending values.
    public var message: String
    package init(_ checker: String, _ message: String) {
        self.checker = checker
        self.message = message
    }
}

/// Observes the world and checks a property, without ever changing the world.
///
/// Checkers are values, so a copy of a world has its own.
public protocol Checker: Sendable {
    /// The name in reports.
    static var name: String { get }
    /// The number of comparisons made. Zero over many runs means that the checker tests nothing.
    var exercised: Int { get }
}

extension Checker {
    /// Throws a violation with this message unless the condition holds.
    public static func require(_ condition: Bool, _ message: @autoclosure () -> String)
        throws(Violation)
    {
        guard condition else { throw Violation(name, message()) }
    }
}
