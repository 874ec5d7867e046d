/// The users in the tokens of simulated clients.
package enum SimUsers {
    /// The user of the caller who fills the state.
    package static let greedyUser = "greedy"

    /// The user of the caller who needs little, and must be served all the same.
    package static let modestUser = "modest"

    /// The user of a client of a service: `u`, `u:u`, and so on. Joined with idempotency keys that begin with
    /// `u:`, these names are ambiguous.
    package static func user(ofClient number: Int) -> String {
        "u" + String(repeating: ":u", count: number)
    }

    /// How keys begin of which the cluster remembers only the latest.
    package static let slotPrefix = "parley-slot/"
}
