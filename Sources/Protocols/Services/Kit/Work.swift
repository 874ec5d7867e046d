/// Estimates of CPU time, in units of about a microsecond.
///
/// A state machine has no clock, so it counts. The count decides where an entry stops, so it must
/// depend only on the content of the state, and may change only with the cluster version.
public enum Work {
    /// Decoding a command or query, finding its key, and encoding the answer.
    public static let operation = 2
    /// Changing one further item, such as a job, and its indexes.
    public static let item = 2
    /// The blocks that a command of a batch copies, so that it can be rolled back.
    public static let rollback = 8
    /// Storing and delivering the answer to a command that has waited.
    public static let lateAnswer = 4
    /// Writing an event as JSON, and adding it to a queue and a group.
    package static let sourceJob = 12
    /// Reading a page of jobs or messages.
    public static let page = 100
    /// Loading an evicted block. A node charges for it, but it is not part of an entry's count.
    package static let blockRead = 200
    /// A request of up to this much is paid for by the rate limits.
    public static let ordinary = 8

    /// Copying, encoding and digesting this many bytes.
    public static func copying(_ bytes: Int) -> Int { bytes >> 10 }

    // A node charges for the following, but they are not part of an entry's count.

    /// Writing text as JSON.
    public static func escaping(_ bytes: Int) -> Int { bytes >> 8 }
    /// Filtering and sorting rooms for a list.
    public static func examining(rooms: Int) -> Int { rooms / 2 }
    /// Sending a message to clients. In a busy room, many messages share one write.
    public static func delivering(_ bytes: Int, to receivers: Int) -> Int {
        receivers * (bytes + 256) / 2_048
    }

    /// What consecutive commands of one caller have caused.
    package struct Charge: Equatable, Sendable {
        package let caller: String
        package var work = 0
        /// The positions of their effects in the entry.
        package var effects: Range<Int>
        /// The work of delivering their events, which the node adds.
        package var deliveries = 0
    }
}
