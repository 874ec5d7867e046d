import Protocols
import Glibc

/// Limits client connections by the number of available file descriptors.
///
/// Each connection uses a descriptor. So do the log, snapshots and peer links, without which the
/// node cannot work, so clients get only part of the process's limit. HTTP gets slightly more than
/// chat, because operators use it.
struct DescriptorLimit {
    /// The process's limit on open files and sockets.
    let descriptors: Int

    /// The descriptors that the client loops use themselves.
    private let loopDescriptors: Int

    /// Below this limit the node logs a warning at startup.
    static let recommended = 4096
    /// Chat clients leave this many descriptors free, or half of all if that is less.
    private static let reserved = 128

    init(descriptors: Int = Self.processLimit, threads: Int = 1) {
        self.descriptors = descriptors
        // Each loop uses four, plus one while it hands off a connection.
        loopDescriptors = threads > 1 ? 5 * threads : 0
    }

    /// The total number of connections, of both kinds, below which one of this kind is accepted.
    func maximum(_ kind: EdgeKind) -> Int {
        let descriptors = descriptors - loopDescriptors
        let reserved = min(Self.reserved, descriptors / 2)
        return switch kind {
        case .webSocket: descriptors - reserved
        case .http: descriptors - reserved / 2
        }
    }

    private static var processLimit: Int {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else {
            return 1024
        }
        return Int(min(limit.rlim_cur, rlim_t(1 << 30)))
    }
}
