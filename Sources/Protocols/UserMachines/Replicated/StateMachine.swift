/// The state that `Replicated` keeps identical on all hosts.
///
/// ```swift
/// struct Counter: StateMachine {
///     var value = 0
///     init() {}
///     mutating func apply(_ amount: Int) -> Int { value += amount; return value }
///     var snapshot: Int { value }
///     init(snapshot: Int) { value = snapshot }
/// }
/// ```
///
/// The encodings of `Command`, `Output` and `Snapshot` are stored, so later versions of a program
/// must still read them. To conform your own type to `Wire`:
///
/// ```swift
/// enum Command: Wire {
///     case get(String)
///     case put(String, Int)
///
///     func write(to writer: inout ByteWriter) {
///         switch self {
///         case .get(let key): writer.write(kind: 0, key)
///         case .put(let key, let value): writer.write(kind: 1, key, value)
///         }
///     }
///
///     init(from reader: inout ByteReader) throws(DecodeError) {
///         switch try reader.byte() {
///         case 0: self = try reader.read(Command.get)
///         case 1: self = try reader.read(Command.put)
///         default: throw .malformed
///         }
///     }
/// }
/// ```
public protocol StateMachine: Equatable, Sendable {
    associatedtype Command: Wire
    associatedtype Output: Wire
    associatedtype Snapshot: Wire

    /// The state before the first command.
    init()

    /// Applies a committed command. Every host applies it, and again after a restart, so the new
    /// state and the output must depend on nothing but the old state and the command.
    mutating func apply(_ command: Command) -> Output

    /// The entire state. It replaces the commands that led to it.
    var snapshot: Snapshot { get }

    /// Restores the state that `snapshot` was taken of.
    init(snapshot: Snapshot)

    /// Timeouts and limits; `ReplicationOptions()` by default.
    static var options: ReplicationOptions { get }
}

extension StateMachine {
    public static var options: ReplicationOptions { ReplicationOptions() }
}

/// The timeouts and limits of `Replicated`.
public struct ReplicationOptions: Equatable, Sendable {
    public var raft = RaftConfiguration()
    /// A snapshot is taken when the log has grown by this many bytes, or by the size of the last
    /// snapshot if that is more.
    public var snapshotLogBytes = 4 << 20
    /// The size at which the log starts a new file. Only whole files are deleted.
    public var segmentBytes = 4 << 20
    /// A host drops a request if it has accepted this many since its oldest pending one. That also
    /// bounds the outputs that the replicas keep for each host.
    public var maxPendingRequests = 1_024
    /// A host drops a request whose encoded command is larger. At most 3 MiB.
    public var maxCommandBytes = 64 << 10
    /// How long a host retries a request. Its command may still be applied afterwards.
    public var requestTimeout = Interval.seconds(10)

    public init() {}
}

/// Why a host cannot take part in the cluster.
public enum ReplicationError: Error, Equatable, Sendable {
    /// The cluster was formed by these hosts, which are not the configured ones.
    case membersDiffer([NodeID])
    /// The cluster knows this host with another directory. The host has lost its votes and the
    /// entries that it acknowledged, so counting it toward a majority could lose committed commands.
    case directoryReplaced
    /// The entry at this index cannot be decoded. Skipping it would make the replicas diverge.
    case entryUnreadable(LogIndex)
    /// The snapshot at this index cannot be decoded.
    case snapshotUnreadable(LogIndex)
}
