/// What each checker promises.
package enum Promises {
    /// Nil for a name that no checker reports.
    package static func sentence(of checker: String) -> String? {
        table.split(separator: "\n").first { $0.hasPrefix("\(checker): ") }
            .map { String($0.dropFirst(checker.count + 2)) }
    }
}
