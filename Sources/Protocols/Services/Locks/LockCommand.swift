/// A command to one lock.
public enum LockCommand: Wire {
    /// Acquires the lock, or waits for it.
    case acquire(AcquireOptions)
    /// Sets the lease of the grant with this fence, even if it then ends sooner.
    case renew(fence: UInt64, lease: Interval)
    /// Releases the lock. Without a fence, releases the first grant to an anonymous client.
    case release(fence: UInt64?)
    /// Like `renew`, but leaves a lease alone that ends later. Without a duration, repeats the last
    /// one that took effect.
    case extend(fence: UInt64, lease: Interval?)

    /// The lease of a request that names none, and has none to repeat.
    public static let defaultLease = Interval.seconds(60)
    static let extendKind: UInt8 = 3

    /// What the request means to a cluster without `ClusterFeature.repeatedLeases`.
    public var downgraded: LockCommand {
        guard case .extend(let fence, let lease) = self else { return self }
        return .renew(fence: fence, lease: lease ?? Self.defaultLease)
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .acquire(let options): writer.write(kind: 0, options)
        case .renew(let fence, let lease): writer.write(kind: 1, fence, lease)
        case .release(let fence): writer.write(kind: 2, fence)
        case .extend(let fence, let lease): writer.write(kind: Self.extendKind, fence, lease)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .acquire(try reader.read())
        case 1: self = .renew(fence: try reader.read(), lease: try reader.read())
        case 2: self = .release(fence: try reader.read())
        case Self.extendKind: self = .extend(fence: try reader.read(), lease: try reader.read())
        default: throw .malformed
        }
    }
}

/// Options for acquiring a lock.
public struct AcquireOptions: Wire {
    /// The name that the client chose for itself; empty if it is anonymous.
    public var owner: String
    /// A shared lock can have several holders at once, provided that all of them share it.
    public var isShared: Bool
    /// The lock is released after this time, unless it is renewed.
    public var lease: Interval
    /// How long to wait if the lock is held; zero to fail immediately.
    public var wait: Interval

    public init(owner: String, isShared: Bool, lease: Interval, wait: Interval) {
        self.owner = owner
        self.isShared = isShared
        self.lease = lease
        self.wait = wait
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: owner, isShared, lease, wait)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// A query about locks.
public enum LockQuery: UInt8, WireCase {
    /// The holders and waiters of one lock.
    case state = 0
    /// All held locks in order of their names, from this name on.
    case list = 1
}

/// The result of a command or a query.
public enum LockAnswer: Wire {
    /// The client holds the lock.
    case granted(LockGrant)
    /// The lock is held by others, and the client chose not to wait or its wait timed out.
    case held(LockView)
    /// Waiting would deadlock. These owners, including the client, form the cycle.
    case deadlock([String])
    /// The lease was renewed.
    case renewed(LockGrant)
    /// `by` has released the lock, and the waiters `to` hold it now.
    case released(by: String, to: [String])
    /// The lock is not held.
    case free
    /// No holder has this fence, for example because its lease has expired.
    case stale
    /// The holders and waiters of the lock.
    case state(LockView)
    /// Locks in order of their names. `next` is the first that did not fit.
    case list([NamedLock], next: String?)

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .granted(let grant): writer.write(kind: 0, grant)
        case .held(let view): writer.write(kind: 1, view)
        case .deadlock(let owners): writer.write(kind: 2, owners)
        case .renewed(let grant): writer.write(kind: 3, grant)
        case .released(let owner, let next): writer.write(kind: 4, owner, next)
        case .free: writer.write(byte: 5)
        case .stale: writer.write(byte: 6)
        case .state(let view): writer.write(kind: 7, view)
        case .list(let locks, let next): writer.write(kind: 8, locks, next)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .granted(try reader.read())
        case 1: self = .held(try reader.read())
        case 2: self = .deadlock(try reader.read())
        case 3: self = .renewed(try reader.read())
        case 4: self = .released(by: try reader.read(), to: try reader.read())
        case 5: self = .free
        case 6: self = .stale
        case 7: self = .state(try reader.read())
        case 8: self = .list(try reader.read(), next: try reader.read())
        default: throw .malformed
        }
    }
}

/// One holder's grant of a lock.
public struct LockGrant: Wire {
    /// Empty if the client is anonymous.
    public var owner: String
    /// True if others may hold the lock at the same time.
    public var isShared: Bool
    /// The fencing token, greater than that of every earlier grant. Identifies the grant in `renew`
    /// and `release`.
    public var fence: UInt64
    /// The remaining time of the lease.
    public var lease: Interval

    public init(owner: String, isShared: Bool, fence: UInt64, lease: Interval) {
        self.owner = owner
        self.isShared = isShared
        self.fence = fence
        self.lease = lease
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: owner, isShared, fence, lease)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// The holders and waiters of a lock. Long lists are truncated.
public struct LockView: Wire {
    /// The first holders, by fence.
    public var holders: [LockGrant]
    /// The total, including holders that are not listed.
    public var holderCount: Int
    /// The owners of the first waiters, in order of arrival.
    public var waiters: [String]
    /// The total, including waiters that are not listed.
    public var waiterCount: Int

    public init(holders: [LockGrant], holderCount: Int, waiters: [String], waiterCount: Int) {
        self.holders = holders
        self.holderCount = holderCount
        self.waiters = waiters
        self.waiterCount = waiterCount
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: holders, holderCount, waiters, waiterCount)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.read(Self.init)
    }
}

/// A lock in a list.
public struct NamedLock: Wire {
    public var name: String
    public var view: LockView

    public init(name: String, view: LockView) {
        self.name = name
        self.view = view
    }

    public func write(to writer: inout ByteWriter) { writer.write(fields: name, view) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(name: try reader.read(), view: try reader.read())
    }
}

extension ServiceMessage {
    /// A command to the named lock.
    public static func lock(_ name: String, _ command: LockCommand) -> ServiceMessage {
        ServiceMessage(Locks.self, name, command: command)
    }

    /// See `LockCommand.downgraded`. Any other message stays as it is.
    public var withDowngradedLockRenewal: ServiceMessage {
        guard body.first == LockCommand.extendKind, let change = command(to: Locks.self) else {
            return self
        }
        return .lock(key, change.downgraded)
    }

    /// A query about the named lock, or a list that starts at this name.
    public static func locks(_ query: LockQuery, _ name: String) -> ServiceMessage {
        ServiceMessage(Locks.self, name, query: query)
    }
}
