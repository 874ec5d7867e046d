import Glibc

/// Decides whether one more client may connect.
///
/// Each connection takes a descriptor. So do the log, snapshots and links to members, without which the
/// node cannot work. So clients get only a part of what the system allows. HTTP gets a little more than
/// chat, because operators use it.
struct Admission {
    /// The most files and sockets that the process may have open.
    let descriptors: Int

    /// Those that the loops of clients take themselves.
    private let ofLoops: Int

    /// With fewer descriptors the node warns at its start.
    static let usual = 4096
    /// Chat clients leave this many descriptors free, or half of all if that is less.
    private static let kept = 128

    /// Uses the current limit of the process, unless another is named.
    init(descriptors: Int = Self.allowed, threads: Int = 1) {
        self.descriptors = descriptors
        // Each has four, and one more while it hands a connection on.
        ofLoops = threads > 1 ? 5 * threads : 0
    }

    /// The limit for accepting a connection of this kind. Connections of both kinds count.
    func maximum(_ kind: EdgeKind) -> Int {
        let descriptors = descriptors - ofLoops
        let kept = min(Self.kept, descriptors / 2)
        return switch kind {
        case .webSocket: descriptors - kept
        case .http: descriptors - kept / 2
        }
    }

    private static var allowed: Int {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else {
            return 1024
        }
        return Int(min(limit.rlim_cur, rlim_t(1 << 30)))
    }
}
