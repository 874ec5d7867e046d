import Glibc
import LiveLoop
import Protocols
import Synchronization

/// Tracks the log entry that is being applied, and reports one that takes too long.
///
/// It does not end the process, because a slow entry may still finish. A supervisor may end it with
/// SIGKILL at any moment, so the report stays the last line of the log while the entry runs.
enum EntryMonitor {
    private static let index = Atomic<UInt64>(0)
    /// Guards `hasMuted`, so that the log is never muted for an entry that has finished.
    private static let lock = Mutex(())
    private static let hasMuted = Atomic(false)
    /// Well below the watchdog timeout of the systemd unit.
    private static let hangSeconds = 10

    /// The index of the entry; 0 between entries. Safe to call from a signal handler.
    static var current: UInt64 { index.load(ordering: .relaxed) }

    static func remedy(for index: String) -> String {
        "if that repeats on every node, use parley restore DATA_DIR --data-dir NEW_DIR --before-entry \(index)"
    }

    static func start(log: Log) {
        ApplyProbe.observer = { next in
            let previous = index.exchange(next.rawValue, ordering: .sequentiallyConsistent)
            guard hasMuted.load(ordering: .sequentiallyConsistent) else { return }
            lock.withLock { _ in
                guard hasMuted.exchange(false, ordering: .sequentiallyConsistent) else { return }
                log.unmute()
                log.warning("entry \(previous) has been applied after all")
            }
        }
        pthread_detach(startThread("entry-monitor") { watch(log) })
    }

    /// Counts samples instead of reading a clock, so that a paused process blames no entry.
    private static func watch(_ log: Log) {
        var last: UInt64 = 0
        var seconds = 0
        while true {
            sleep(1)
            let entry = current
            seconds = entry != 0 && entry == last ? seconds + 1 : 0
            last = entry
            // An entry that allocates without end may be killed before it counts as hanging.
            if seconds == 1 { log.warning("applying entry \(entry) takes more than a second") }
            if seconds == hangSeconds { reportHang(of: entry, to: log) }
        }
    }

    private static func reportHang(of entry: UInt64, to log: Log) {
        lock.withLock { _ in
            hasMuted.store(true, ordering: .sequentiallyConsistent)
            guard index.load(ordering: .sequentiallyConsistent) == entry else {
                return hasMuted.store(false, ordering: .sequentiallyConsistent)
            }
            log.writeLast(
                .error,
                "stuck for \(hangSeconds) s while applying entry \(entry): \(remedy(for: "\(entry)"))"
            )
        }
    }
}
