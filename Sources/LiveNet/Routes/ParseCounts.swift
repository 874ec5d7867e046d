import Protocols

/// Counts what is slow to parse in one request, including the operations of its batches.
struct ParseCounts {
    /// For each, the node reads a zone file and searches for the first run.
    var schedules = 0
    private var names = 0

    /// Resolving a name takes microseconds, and a request has room for 100,000 of them.
    static let maxNames = 5_000

    /// Counts a name that is not in its documented spelling.
    mutating func addName() throws(HTTPProblem) {
        names += 1
        guard names > Self.maxNames else { return }
        throw .invalid("body", "A request may have up to \(Self.maxNames) undocumented fields.")
    }
}
