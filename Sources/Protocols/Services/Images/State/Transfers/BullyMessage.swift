/// A message of the bully algorithm, which elects the coordinator.
public enum BullyMessage: UInt8, WireCase {
    /// Asks a member with a higher id whether it is alive.
    case election = 1
    /// The answer: the sender is alive, and takes over the election.
    case ok = 2
    /// The sender is the coordinator now.
    case coordinator = 3
    /// The sender is still the coordinator.
    case heartbeat = 4
}
