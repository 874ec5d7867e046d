/// Why a `LiveHost` does not start, or has no answer.
public enum HostError: Error, Equatable, Sendable, CustomStringConvertible {
    /// A setting is missing or malformed. Nothing was opened.
    case invalidSettings(String)
    /// The host cannot start or continue, for example because its port is in use or its disk is
    /// full.
    case failed(String)
    /// The host was stopped.
    case stopped
    /// The machine did not answer in time. The request may still take effect.
    case timedOut

    /// One line for a person to read.
    public var description: String {
        switch self {
        case .invalidSettings(let line), .failed(let line): line
        case .stopped: "the host has stopped"
        case .timedOut: "the request timed out; it may still take effect"
        }
    }
}
