@preconcurrency import Glibc

/// A pool of worker processes, so that a trap fails one job instead of the whole program.
///
/// Workers are forked and inherit this process's memory, so no other thread may be running. Replies
/// are delivered in job order, whatever the number of workers. Once the caller stops, later replies
/// are discarded.
final class WorkerPool {
    struct Reply {
        /// Nil if the worker died during the job.
        var answer: String?
        /// The notes that the worker sent during the job.
        var notes: [String] = []
        /// Identifies the instruction at which the worker trapped.
        var trap: String?
    }

    /// Runs one job in a worker. `note` sends a string to the parent at once, so that it survives a
    /// later trap.
    typealias Handler = (_ work: String, _ note: @escaping (String) -> Void) -> String

    private struct Worker {
        var process: pid_t
        var socket: Int32
        /// Nil if the worker is idle.
        var job: Job?
        var bytes: [UInt8] = []
    }

    private struct Job {
        var index: Int
        var notes: [String] = []
        var trap: String?
        var isWanted = true
    }

    private var workers: [Worker] = []
    private let handler: Handler
    /// The maximum number of workers.
    private let jobs: Int

    init(jobs: Int, handler: @escaping Handler) {
        self.jobs = jobs
        self.handler = handler
        signal(SIGPIPE, SIG_IGN)
    }

    func close() {
        while !workers.isEmpty { stopWorker(workers.count - 1) }
    }

    /// Dispatches the jobs that `next` returns, and passes their replies to `onReply` in the same
    /// order. Stops when `next` returns nil and all replies are delivered, or when `onReply`
    /// returns false.
    func work(next: (Int) -> String?, onReply: (Int, Reply) -> Bool) {
        var dispatched = 0
        var delivered = 0
        var isExhausted = false
        var pendingReplies: [Int: Reply] = [:]
        while true {
            while !isExhausted, let free = freeWorker() {
                guard let item = next(dispatched) else {
                    isExhausted = true
                    break
                }
                workers[free].job = Job(index: dispatched)
                dispatched += 1
                WorkerPool.send(item, kind: WorkerPool.request, to: workers[free].socket)
            }
            if isExhausted, delivered == dispatched { return }
            for (item, reply) in receive() { pendingReplies[item] = reply }
            while let reply = pendingReplies.removeValue(forKey: delivered) {
                guard onReply(delivered, reply) else {
                    for worker in workers.indices { workers[worker].job?.isWanted = false }
                    return
                }
                delivered += 1
            }
        }
    }

    private func freeWorker() -> Int? {
        if let free = workers.firstIndex(where: { $0.job == nil }) { return free }
        guard workers.count < jobs else { return nil }
        startWorker()
        return workers.count - 1
    }

    // MARK: Processes

    private func startWorker() {
        var sockets: [Int32] = [0, 0]
        guard socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &sockets) == 0 else {
            fatal("cannot create a socket for a worker")
        }
        fflush(nil)
        let process = fork()
        guard process >= 0 else { fatal("cannot fork a worker") }
        if process == 0 {
            for worker in workers { Glibc.close(worker.socket) }
            Glibc.close(sockets[0])
            becomeWorker(sockets[1])
        }
        Glibc.close(sockets[1])
        workers.append(Worker(process: process, socket: sockets[0]))
    }

    /// The main loop of a worker. It exits when the pool closes the socket.
    private func becomeWorker(_ socket: Int32) -> Never {
        let devNull = open("/dev/null", O_WRONLY)
        if devNull >= 0 { dup2(devNull, 2) }
        var noCoreDump = rlimit(rlim_cur: 0, rlim_max: 0)
        setrlimit(__rlimit_resource_t(RLIMIT_CORE.rawValue), &noCoreDump)
        WorkerPool.ownSocket = socket
        CallStack.prepare()
        onTrap { _ in WorkerPool.reportTrap() }
        var bytes: [UInt8] = []
        while true {
            while let (_, work) = WorkerPool.takeFrame(in: &bytes) {
                let answer = handler(work) { note in
                    WorkerPool.send(note, kind: WorkerPool.note, to: socket)
                }
                WorkerPool.send(answer, kind: WorkerPool.answer, to: socket)
            }
            guard WorkerPool.read(socket, into: &bytes) else { _exit(0) }
        }
    }

    /// In a worker, its end of the socket.
    private nonisolated(unsafe) static var ownSocket: Int32 = -1

    /// Sends the innermost offset of the call stack without allocating, and exits.
    private static func reportTrap() {
        var innermost: UInt64?
        CallStack.forEachOffset { innermost = innermost ?? $0 }
        var header = (trap, UInt8(0), UInt8(0), UInt8(0), UInt8(0))
        forEachDigit(of: innermost ?? 0) { _ in header.1 += 1 }
        _ = Glibc.write(ownSocket, &header, 5)
        write(innermost ?? 0, to: ownSocket)
        _exit(4)
    }

    private func stopWorker(_ index: Int) {
        let worker = workers.remove(at: index)
        Glibc.close(worker.socket)
        // The result of a job that is still running is no longer needed.
        if worker.job != nil { kill(worker.process, SIGKILL) }
        var status: Int32 = 0
        while waitpid(worker.process, &status, 0) < 0, errno == EINTR {}
    }

    /// Blocks until a worker's socket is readable, and returns the completed replies.
    private func receive() -> [(Int, Reply)] {
        var polls = workers.map { pollfd(fd: $0.socket, events: Int16(POLLIN), revents: 0) }
        guard poll(&polls, nfds_t(polls.count), -1) >= 0 else { return [] }
        var replies: [(Int, Reply)] = []
        for index in polls.indices.reversed() where polls[index].revents != 0 {
            let isOpen = WorkerPool.read(workers[index].socket, into: &workers[index].bytes)
            while let (kind, text) = WorkerPool.takeFrame(in: &workers[index].bytes) {
                if kind == WorkerPool.answer {
                    finish(index, text, &replies)
                } else if kind == WorkerPool.trap {
                    workers[index].job?.trap = text
                } else {
                    workers[index].job?.notes.append(text)
                }
            }
            guard !isOpen else { continue }
            finish(index, nil, &replies)
            stopWorker(index)
        }
        return replies
    }

    /// Completes a worker's job. `answer` is nil if the worker died.
    private func finish(_ index: Int, _ answer: String?, _ replies: inout [(Int, Reply)]) {
        if let job = workers[index].job, job.isWanted {
            replies.append((job.index, Reply(answer: answer, notes: job.notes, trap: job.trap)))
        }
        workers[index].job = nil
    }

    // MARK: Frames

    private static let request = UInt8(ascii: "w")
    private static let note = UInt8(ascii: "n")
    private static let answer = UInt8(ascii: "a")
    private static var trap: UInt8 { UInt8(ascii: "t") }

    /// Writes a frame: one byte for the kind, a 32-bit little-endian length, and the UTF-8 bytes.
    private static func send(_ text: String, kind: UInt8, to file: Int32) {
        let content = Array(text.utf8)
        var frame = [kind]
        for index in 0..<4 { frame.append(UInt8(truncatingIfNeeded: content.count >> (8 * index))) }
        frame += content
        var written = 0
        while written < frame.count {
            let count = frame.withUnsafeBytes {
                write(file, $0.baseAddress! + written, frame.count - written)
            }
            if count < 0, errno == EINTR { continue }
            // The other end has closed. The next read from this socket detects that.
            guard count > 0 else { return }
            written += count
        }
    }

    private static func takeFrame(in bytes: inout [UInt8]) -> (kind: UInt8, text: String)? {
        guard bytes.count >= 5 else { return nil }
        let length = (0..<4).reduce(0) { $0 | Int(bytes[1 + $1]) << (8 * $1) }
        guard bytes.count >= 5 + length else { return nil }
        let text = String(decoding: bytes[5..<5 + length], as: UTF8.self)
        let kind = bytes[0]
        bytes.removeFirst(5 + length)
        return (kind, text)
    }

    /// Reads once and appends to `bytes`. Returns false at end of file or on an error.
    private static func read(_ file: Int32, into bytes: inout [UInt8]) -> Bool {
        var buffer = [UInt8](repeating: 0, count: 65_536)
        var count = Glibc.read(file, &buffer, buffer.count)
        while count < 0, errno == EINTR { count = Glibc.read(file, &buffer, buffer.count) }
        guard count > 0 else { return false }
        bytes += buffer[..<count]
        return true
    }

    private func fatal(_ message: String) -> Never {
        fputs("parley-sim: \(message): \(String(cString: strerror(errno)))\n", stderr)
        exit(2)
    }
}
