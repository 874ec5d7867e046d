/// The users in the tokens of simulated clients.
package enum SimUsers {
    /// The caller that fills up the replicated state.
    package static let greedyUser = "greedy"

    /// The caller that uses few resources and must be served even when the state is full.
    package static let modestUser = "modest"

    /// The user of a service client: `u`, `u:u`, and so on. These names are deliberately ambiguous
    /// when concatenated with idempotency keys that start with `u:`.
    package static func user(ofClient number: Int) -> String {
        "u" + String(repeating: ":u", count: number)
    }

    /// The prefix of idempotency keys for which the cluster keeps only the latest of each slot.
    package static let slotPrefix = "parley-slot/"
}
