/// Why an answer is wrong. The comparison itself creates it, so it states what that demanded.
enum Mismatch: CustomStringConvertible {
    /// An answer, or a part of one, and what it should be.
    case values(ServiceMessage, expected: ServiceMessage?)
    case reason(String)

    var description: String {
        switch self {
        case .values(let actual, let expected):
            "\(actual) should be \(expected.map { "\($0)" } ?? "nothing")"
        case .reason(let text): text
        }
    }
}
