/// The checkers whose violations are ignored.
///
/// It is a separate value because a method of `Checkers` could not run a closure that mutates a
/// checker without first copying all of them.
struct MutedCheckers: Sendable {
    private let names: [String]

    init(_ names: [String]) { self.names = names }

    func contains(_ name: String) -> Bool { names.contains(name) }

    /// Runs a check, muted or not, and rethrows its violation unless its checker is muted.
    func filter(_ check: @autoclosure () throws(Violation) -> Void?) throws(Violation) {
        do { _ = try check() } catch { if !contains(error.checker) { throw error } }
    }
}
