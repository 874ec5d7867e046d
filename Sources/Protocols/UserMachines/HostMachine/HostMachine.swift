/// A machine that runs on a host: it exchanges messages with its peers, answers requests, and keeps
/// files. `Simulation` runs it in a simulated world, and `LiveHost` on a real one.
///
/// A host steps the machine with `.start` first, and with `.tick` whenever `deadline` has passed.
/// After a crash, the host creates a new machine from the files that survived.
public protocol HostMachine: Machine
where Event == HostEvent<Message, Request>, Effect == HostEffect<Message, Response> {
    /// What machines send to each other.
    associatedtype Message: Equatable & Sendable
    /// What clients ask; `Never` if there are no clients.
    associatedtype Request: Equatable & Sendable = Never
    associatedtype Response: Equatable & Sendable = Never

    /// Throws if the files cannot be used. That fails a simulation, and stops a live host.
    init(_ start: HostStart) throws

    /// Why the machine cannot continue; nil while it can. Like a throwing `init`, a reason fails a
    /// simulation, and stops a live host.
    var haltReason: String? { get }
}

extension HostMachine {
    /// By default a machine has no timers.
    public var deadline: Instant? { nil }
    public var haltReason: String? { nil }
}

/// What a machine knows when its process starts.
public struct HostStart: Equatable, Sendable {
    public var id: NodeID
    /// All other hosts, in ascending order.
    public var peers: [NodeID]
    /// The files of the host's directory. All of their content is durable.
    public var files: SortedMap<String, [UInt8]>
    /// For the machine's `Prng`. It differs between hosts, and between starts.
    public var seed: UInt64
    /// The host's monotonic clock. Readings of different hosts or starts are not comparable.
    public var now: Instant

    public init(
        id: NodeID, peers: [NodeID], files: SortedMap<String, [UInt8]> = [:], seed: UInt64 = 0,
        now: Instant = .zero
    ) {
        self.id = id
        self.peers = peers
        self.files = files
        self.seed = seed
        self.now = now
    }
}

/// Identifies a request until it is answered. Unique within one start of a host.
public struct RequestID: Hashable, Comparable, Sendable {
    public let rawValue: UInt64

    public init(_ rawValue: UInt64) { self.rawValue = rawValue }

    public static func < (a: RequestID, b: RequestID) -> Bool { a.rawValue < b.rawValue }
}

/// What happens to a `HostMachine`.
public enum HostEvent<Message: Equatable & Sendable, Request: Equatable & Sendable>: Equatable,
    Sendable
{
    /// The first event after each start.
    case start
    /// The machine's `deadline` has passed.
    case tick
    /// Messages to this peer can be sent now. For each peer, `linkUp` and `linkDown` alternate.
    case linkUp(NodeID)
    /// Messages to and from this peer may have been lost, and new ones are dropped.
    case linkDown(NodeID)
    /// Arrives only while the link to the peer is up, and was sent over that link. The peer may have
    /// crashed since, but nothing from its earlier process arrives after the next `linkUp`.
    case message(from: NodeID, Message)
    /// A client's request. Answer it once, with `respond`; a client gives up after its timeout.
    case request(RequestID, Request)
    /// All operations of the `disk` effect with this token have been performed.
    case diskDone(token: UInt64)
}

/// What a `HostMachine` asks its host to do.
public enum HostEffect<Message: Equatable & Sendable, Response: Equatable & Sendable>: Equatable,
    Sendable
{
    /// Sends a message to a peer. It may be lost, delayed, duplicated or reordered, and it is
    /// dropped while the link is down.
    case send(to: NodeID, Message)
    /// Answers a request. An answer to an unknown or abandoned request is dropped. So is a second
    /// answer, which fails a simulation if it differs from the first. A simulation also checks an
    /// answer that comes after its client's timeout, because another client may wait longer.
    case respond(to: RequestID, Response)
    /// Performs file operations in order, after those of earlier effects, and then reports
    /// `diskDone`. Only what was synced survives a power loss. A failed operation stops the host.
    case disk([FileOperation], token: UInt64)
}
