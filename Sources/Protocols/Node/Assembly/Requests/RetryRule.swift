/// How a client retries a request that may or may not have been executed.
///
/// The simulated clients follow it, and so do the libraries: each route states its rule, which
/// reaches their tables as `x-retry` of the OpenAPI description.
public enum RetryRule: String, Sendable {
    /// It changes nothing, so it is sent again as it is.
    case unchanged = "repeat"
    /// All attempts name the same `Call`. The cluster executes the first that arrives, and gives
    /// its answer to the others.
    case key
    /// It takes a lock or jobs, and may wait for them. What it is granted is revoked if its client
    /// disconnects, so the answer cannot be given again. Each attempt has a higher number instead,
    /// which ends the earlier ones.
    case attempt
    /// It is sent again only if it has certainly done nothing.
    case never

    /// The rule of a request. In a bulk, each operation has its own.
    public init(_ message: ServiceMessage) {
        if message.service == Bulk.service {
            self = .never
        } else if message.isQuery {
            self = if case .signal? = message.chatQuery?.subject { .never } else { .unchanged }
        } else {
            let traits = Services.traits(of: message)
            self = traits.isRead ? .unchanged : traits.grantsResource ? .attempt : .key
        }
    }
}
