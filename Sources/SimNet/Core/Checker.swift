/// A violated property, which fails the run.
public struct Violation: Error, Equatable, Sendable {
    /// The checker that saw it.
    public var checker: String
    /// What it saw, with the values.
    public var message: String
    /// Makes a violation.
    package init(_ checker: String, _ message: String) {
        self.checker = checker
        self.message = message
    }
}

/// Reads the world and compares; it never changes anything there.
///
/// A checker is a value: a world's copy has its own.
public protocol Checker: Sendable {
    /// The name in reports.
    static var name: String { get }
    /// How many comparisons it made. Zero over many runs means that the checker tests nothing.
    var exercised: Int { get }
}

extension Checker {
    /// Throws a violation with this message unless the condition holds.
    @inline(__always)
    public static func require(_ condition: Bool, _ message: @autoclosure () -> String)
        throws(Violation)
    {
        guard condition else { throw Violation(name, message()) }
    }
}
