import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("hung and full disks", .long)
    struct ClusterDisks {
        @Test("a leader with a hung disk steps down, reports it, and recovers with the disk")
        func hungDisk() throws {
            let cluster = try Cluster()
            let old = try cluster.leader()
            let room = try old.createRoom()
            guard let disk = try HungDisk(of: old.process!.id) else {
                print("skipping the hung disk test: ptrace is not permitted")
                return
            }
            let sender = RoomClient("sender", room, nodes: cluster.others(than: old), window: 8)
            sender.queue = (1...2_000).map { "message \($0)" }
            try RoomClient.run([sender], within: 60) {
                sender.isDone && sender.lastSequence == 2_000
            }
            for path in ["/ready", "/health"] {
                try eventually("\(path) of \(old.name) reports its disk\n\(old.logTail)") {
                    let answer = try HTTPAnswer.get(old.ports.http, path)
                    let text = String(decoding: answer.body, as: UTF8.self)
                    return answer.status == 503 && text.contains(old.dataDirectory)
                }
            }
            #expect(old.errors.count == 1 && old.errors[0].contains(old.dataDirectory))
            try eventually("one of the others leads") {
                cluster.others(than: old).contains { $0.isLeader }
            }

            disk.resume()
            try old.waitUntilReady()
            try cluster.waitUntilEqual()
            try cluster.leader().expectService(in: room)
            #expect(sender.faults == [])
            #expect(try old.history(of: room, through: 2_000) == sender.received)
        }

        @Test("a full disk is logged even when the log file is on it")
        func errorOnFullDisk() throws {
            let cluster = try Cluster(1, starts: false)
            let node = cluster.nodes[0]
            let small = SmallDisk(megabytes: 4)
            guard small.isMounted else {
                print("skipping the full disk test: cannot mount a tmpfs")
                return
            }
            node.environment["DATA_DIR"] = small.path + "/data"
            node.environment["LOG_FILE"] = small.path + "/log"
            try cluster.start()
            try eventually("the log names the full disk") {
                small.fill()
                let log = String(decoding: contents(of: small.path + "/log"), as: UTF8.self)
                return log.contains("disk full: ")
            }
            #expect(node.isRunning)
            node.kill()
        }
    }
}

/// Simulates a hung disk by stopping the node's storage thread with `ptrace`.
///
/// Create and resume it on the same thread: the kernel accepts requests only from the thread that
/// attached.
final class HungDisk {
    // Swift cannot call variadic C functions, such as `ptrace`.
    private typealias Trace = @convention(c) (Int, pid_t, Int, Int) -> Int
    private static let trace = unsafeBitCast(dlsym(nil, "ptrace"), to: Trace.self)
    private static let (detach, seize, interrupt) = (17, 0x4206, 0x4207)
    private static let anyThread: Int32 = 0x4000_0000
    private static let futexWaitBitsetPrivate = "0x89"

    private let thread: pid_t
    private var isHung = true

    /// Returns `nil` if the system does not allow `ptrace`.
    init?(of process: pid_t) throws {
        let threads = names(in: "/proc/\(process)/task", prefix: "").compactMap { pid_t($0) }
        let writer = threads.first {
            contents(of: "/proc/\(process)/task/\($0)/comm").starts(with: Array("storage".utf8))
        }
        guard let writer else { return nil }
        thread = writer
        var isDenied = false
        try eventually("the storage thread waits for work") {
            isDenied = HungDisk.trace(HungDisk.seize, writer, 0, 0) != 0
            if isDenied { return true }
            _ = HungDisk.trace(HungDisk.interrupt, writer, 0, 0)
            var status: Int32 = 0
            waitpid(writer, &status, HungDisk.anyThread)
            if HungDisk.isIdle(writer, of: process) { return true }
            _ = HungDisk.trace(HungDisk.detach, writer, 0, 0)
            return false
        }
        if isDenied { return nil }
    }

    /// True if a stopped thread waits on a condition variable. Elsewhere it may hold a lock, or be
    /// inside `uv_async_send`, for which the loop spins. No disk could hold it there.
    private static func isIdle(_ thread: pid_t, of process: pid_t) -> Bool {
        // The number of the system call, and its arguments.
        let call = contents(of: "/proc/\(process)/task/\(thread)/syscall").split(separator: 0x20)
        return call.count > 2 && call[2].elementsEqual(futexWaitBitsetPrivate.utf8)
    }

    deinit { resume() }

    func resume() {
        if isHung { _ = HungDisk.trace(HungDisk.detach, thread, 0, 0) }
        isHung = false
    }
}
