import Foundation

/// The time in a token for which a node has refused it.
enum TokenTime: Sendable {
    case expiredAt(Date)
    case validFrom(Date)

    /// Takes the fields of a refusal. Nil if it has another cause.
    init?(expiredAt: String?, validFrom: String?) {
        if let date = Date(rfc3339: expiredAt) {
            self = .expiredAt(date)
        } else if let date = Date(rfc3339: validFrom) {
            self = .validFrom(date)
        } else {
            return nil
        }
    }

    /// By this machine's clock, the time is no reason to refuse the token.
    var isAcceptedHere: Bool {
        switch self {
        case .expiredAt(let end): Date() < end
        case .validFrom(let start): start <= Date()
        }
    }
}
