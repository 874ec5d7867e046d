/// An event that applying an entry reports to the node, in order.
public enum StateEffect: Equatable, Sendable {
    /// A request has its outcome. A duplicate gets the outcome of its first execution.
    case outcome(session: SessionID, sequence: UInt64, Outcome)
    /// A node's session is open. This has no sequence number, since the node had no session before.
    case nodeSessionOpened(node: NodeID, boot: Boot, SessionID)
    /// A node's session expired or was superseded by a later boot. Its room memberships ended too.
    case nodeSessionEnded(node: NodeID, SessionID)
    /// An event for a service's agent.
    case service(AnyServiceEvent)
}

extension StateEffect: Writable {
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .outcome(let session, let sequence, let outcome):
            writer.write(kind: 1, session, sequence, outcome)
        case .nodeSessionOpened(let node, let boot, let session):
            writer.write(kind: 2, node, boot, session)
        case .nodeSessionEnded(let node, let session): writer.write(kind: 3, node, session)
        case .service(let event): writer.write(kind: 4, event)
        }
    }
}

/// An event of any service, such as a new message in a room. Its bytes go into the rolling digest.
public struct AnyServiceEvent: Writable {
    public let base: any Writable

    public init(_ base: some Writable) { self.base = base }

    /// The same as `base as? Event`, which takes several times as long.
    public func cast<Event: Writable>(to _: Event.Type) -> Event? {
        func read<Stored: Writable>(_ stored: Stored) -> Event? {
            guard Stored.self == Event.self else { return nil }
            return withUnsafePointer(to: stored) { UnsafeRawPointer($0).load(as: Event.self) }
        }
        return read(base)
    }

    public func write(to writer: inout ByteWriter) { base.write(to: &writer) }

    public static func == (a: AnyServiceEvent, b: AnyServiceEvent) -> Bool {
        isEqual(a.base, b.base)
    }
}

/// True if both have the same type and are equal.
public func isEqual<Value: Equatable>(_ a: Value, _ b: Any) -> Bool { a == b as? Value }
