import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols

/// `parley lock run`: runs a command only while a lock is held.
///
/// ```
/// acquire ──► start the command ──► renew every third of the lease ──► command ends ──► release,
///                                         │ the lease expires,                        or keep a while
///                                         │ or the lock is lost
///                                         ▼
///                       stop the command and its descendants
/// ```
///
/// Only the clock decides when to stop the command. Anything that can block runs on its own thread:
/// a node or DNS server may hang, and standard error may have no reader.
struct LockRun {
    let nodes: NodeClient
    let path: String
    let lease: Interval
    /// How long the lock stays held after the command exits.
    let keep: Interval
    let command: [String]
    private var token = ""
    /// The lock is known to be held until this time.
    private var heldUntil = Instant.zero
    private var renewAt = Instant.zero
    /// The renewal in flight.
    private var renewal: BackgroundCall<Renewal>?
    /// Child processes of the shell that `exec`ed this program. They do not belong to the command.
    private var others: [pid_t] = []

    /// The result of an attempt to renew the lock.
    private enum Renewal {
        /// The new lease started at this time or later.
        case held(since: Instant)
        case lost
        /// No node gave a definite answer.
        case unknown
    }

    /// The exit code when the lock was lost while the command ran.
    static let lost: Int32 = 75

    init(_ nodes: NodeClient, path: String, lease: Interval, keep: Interval, command: [String]) {
        self.nodes = nodes
        self.path = path
        self.lease = lease
        self.keep = keep
        self.command = command
    }

    /// Runs the command and returns its exit code.
    mutating func run(query: String, patience: Interval) throws -> Int32 {
        // A broken pipe on standard error must not kill this process: the command would keep
        // running.
        let endsBySIGPIPE = signal(SIGPIPE, SIG_IGN) == nil
        let asked = NodeClient.now
        // Start with a short lease, so that a lost response does not block the lock for long.
        let first = min(lease, .seconds(30))
        let response = try nodes.post(for: patience, isNamed: patience == .zero) {
            "\(path)?ttl=\(first.inSeconds)&wait=\($0.inSeconds)\(query)"
        }
        guard response.status == .ok else { return response.refused() }
        let reader = JSONReader()
        try? reader.parse(response.body)
        guard let granted = reader.string("token") else {
            Output.error("parley: what answers there is no node of Parley")
            return 3
        }
        token = granted
        _ = take(.held(since: asked - (lease - first)))
        // After a wait the start of the lease is unknown, so renew it before starting the command.
        let end = NodeClient.now + lease
        while NodeClient.now + lease / 2 > heldUntil {
            let answer = renewed()
            guard take(answer), NodeClient.now < end else {
                release()
                Output.error("parley: the lock was lost before the command could start")
                return Self.lost
            }
            if case .unknown = answer { usleep(100_000) }
        }

        var signals = sigset_t()
        sigemptyset(&signals)
        for signal in [SIGCHLD, SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2] {
            sigaddset(&signals, signal)
        }
        signal(SIGCHLD, SIG_DFL)
        var before = sigset_t()
        sigprocmask(SIG_BLOCK, &signals, &before)
        // With a controlling terminal the command stays in this process group, so that it can read
        // input and receives keyboard signals directly.
        let terminal = open("/dev/tty", O_RDONLY | O_CLOEXEC)
        if terminal >= 0 { close(terminal) }
        let isOwnGroup = terminal < 0
        others = family()
        adoptOrphans()
        guard let child = spawn(mask: before, isOwnGroup, endsBySIGPIPE) else {
            release()
            return 127
        }
        var code: Int32?
        var isToldToEnd = false
        while true {
            code = exitCode(of: child) ?? code
            // Ignore the command's background processes, unless a termination signal was forwarded
            // to them.
            if let code, !isToldToEnd || family().isEmpty {
                // A renewal that arrived later would overwrite the `keep` time.
                renewal?.wait()
                if keep > .zero { keepTaken(unless: signals) } else { release() }
                return code
            }
            let (signal, isTyped) = wait(
                for: signals, until: NodeClient.now + .milliseconds(100))
            if let signal, signal != SIGCHLD, isOwnGroup || !isTyped {
                send(signal)
                if signal != SIGUSR1, signal != SIGUSR2 { isToldToEnd = true }
            }
            if !keepsLock() {
                let words = BackgroundCall("words") {
                    Output.error("parley: the lock was lost: the command is stopped")
                }
                stop(signals)
                words.wait()
                return Self.lost
            }
        }
    }

    /// How long the command has between SIGTERM and SIGKILL.
    private var grace: Interval { min(.seconds(5), lease / 6) }

    /// Renews the lock when due. Returns false if it is lost, or could expire within the grace
    /// period.
    private mutating func keepsLock() -> Bool {
        if let answer = renewal?.result {
            renewal = nil
            guard take(answer) else { return false }
        }
        if renewal == nil, NodeClient.now >= renewAt {
            let run = self
            renewal = BackgroundCall("renewal") { run.renewed() }
        }
        return NodeClient.now + grace < heldUntil
    }

    private func renewed() -> Renewal {
        let asked = NodeClient.now
        var client = nodes
        // A hung node must leave time to try the others.
        client.timeout = min(.seconds(5), lease / 12)
        let target = "\(path)?token=\(token)&ttl=\(lease.inSeconds)"
        guard let response = try? client.ask("PUT", target), response.status.code < 500 else {
            return .unknown
        }
        return response.status == .ok ? .held(since: asked) : .lost
    }

    /// Updates the lease's expiry and the next renewal time. Returns false if the lock is lost.
    private mutating func take(_ renewal: Renewal) -> Bool {
        switch renewal {
        case .held(let start):
            heldUntil = start + lease
            renewAt = start + lease / 3
        case .lost: return false
        case .unknown: renewAt = NodeClient.now + lease / 50
        }
        return true
    }

    /// Sets the lease to `keep`. Without a leader, retries until the lease expires or a signal
    /// arrives.
    private func keepTaken(unless signals: sigset_t) {
        var why = "no node answers"
        repeat {
            let answer = try? nodes.ask("PUT", "\(path)?token=\(token)&ttl=\(keep.inSeconds)")
            if answer?.status == .ok { return }
            why = answer?.detail ?? why
            if let answer, answer.status.code < 500 { break }
            let signal = wait(for: signals, until: NodeClient.now + .milliseconds(200)).signal
            if let signal, signal != SIGCHLD { break }
        } while NodeClient.now < heldUntil
        Output.error("parley: the lock could not be kept for longer: \(why)")
    }

    private func release() {
        _ = try? nodes.ask("DELETE", "\(path)?token=\(token)")
    }

    // MARK: The child process

    private func spawn(mask: sigset_t, _ isOwnGroup: Bool, _ endsBySIGPIPE: Bool) -> pid_t? {
        setenv("PARLEY_FENCE", token, 1)
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        var mask = mask
        posix_spawnattr_setsigmask(&attributes, &mask)
        var flags = POSIX_SPAWN_SETSIGMASK
        if isOwnGroup {
            flags |= POSIX_SPAWN_SETPGROUP
            posix_spawnattr_setpgroup(&attributes, 0)
        }
        if endsBySIGPIPE {
            flags |= POSIX_SPAWN_SETSIGDEF
            var signals = sigset_t()
            sigemptyset(&signals)
            sigaddset(&signals, SIGPIPE)
            posix_spawnattr_setsigdefault(&attributes, &signals)
        }
        posix_spawnattr_setflags(&attributes, Int16(flags))
        var words = command.map { SystemText.withBytes(of: $0) { strdup($0) } }
        words.append(nil)
        defer { words.forEach { free($0) } }
        var child: pid_t = 0
        let status = posix_spawnp(&child, words[0]!, nil, &attributes, words, environ)
        guard status == 0 else {
            let isLine = command.count == 1 && command[0].contains(" ")
            Output.error(
                "parley: \(SystemText.shown(command[0])): \(String(cString: strerror(status)))"
                    + (isLine ? "; a line of shell needs sh -c '...'" : ""))
            return nil
        }
        return child
    }

    /// Reaps children and returns the command's exit code if it has exited since the last call.
    private func exitCode(of child: pid_t) -> Int32? {
        var code: Int32?
        var status: Int32 = 0
        // This also reaps adopted orphans.
        while case let ended = waitpid(-1, &status, WNOHANG), ended > 0 {
            let signal = status & 0x7F
            if ended == child { code = signal == 0 ? (status >> 8) & 0xFF : 128 + signal }
        }
        return code
    }

    /// Makes this process a subreaper, so that `descendants` also finds orphans.
    private func adoptOrphans() {
        // Swift cannot call a variadic C function.
        typealias Control = @convention(c) (Int32, UInt, UInt, UInt, UInt) -> Int32
        guard let control = dlsym(nil, "prctl") else { return }
        let becomeSubreaper: Int32 = 36
        _ = unsafeBitCast(control, to: Control.self)(becomeSubreaper, 1, 0, 0, 0)
    }

    /// The command and all its descendants that are still running.
    private func family() -> [pid_t] {
        let all = Files.names(in: "/proc").compactMap { name -> (process: pid_t, parent: pid_t)? in
            guard let process = pid_t(name), let line = Files.content(of: "/proc/\(name)/stat")
            else { return nil }
            // `17 (name) S 1 ...`: state and parent follow the name, which may contain any
            // character.
            let fields = String(decoding: line, as: UTF8.self).split(separator: ")").last?
                .split(separator: " ")
            guard let fields, fields.count > 1, fields[0] != "Z", let parent = pid_t(fields[1])
            else { return nil }
            return (process, parent)
        }
        var found = [getpid()]
        var place = 0
        while place < found.count {
            let parent = found[place]
            found += all.filter { $0.parent == parent && !others.contains($0.process) }
                .map(\.process)
            place += 1
        }
        return Array(found.dropFirst())
    }

    /// Signals all descendants. Returns those that cannot be signaled because another user owns
    /// them.
    @discardableResult
    private func send(_ signal: Int32) -> [pid_t] {
        family().filter { kill($0, signal) != 0 && errno == EPERM }
    }

    /// Waits for a signal and reports whether the terminal sent it. The signal is nil on timeout.
    private func wait(
        for signals: sigset_t, until time: Instant
    ) -> (signal: Int32?, isTyped: Bool) {
        let left = max(.zero, time - NodeClient.now)
        var limit = timespec(
            tv_sec: Int(left.nanoseconds / 1_000_000_000),
            tv_nsec: Int(left.nanoseconds % 1_000_000_000))
        var signals = signals
        var origin = siginfo_t()
        let signal = sigtimedwait(&signals, &origin, &limit)
        // Keyboard signals come from the kernel, which sets a positive code; `kill` does not.
        return signal > 0 ? (signal, origin.si_code > 0) : (nil, false)
    }

    /// Stops the command and its descendants: SIGTERM first, then SIGKILL when the grace period or
    /// the lease ends.
    private func stop(_ signals: sigset_t) {
        send(SIGTERM)
        let end = min(heldUntil, NodeClient.now + grace)
        while !family().isEmpty {
            // Repeat, because a process may have forked in the meantime.
            if NodeClient.now >= end {
                let foreign = send(SIGKILL)
                if !foreign.isEmpty, family().allSatisfy(foreign.contains) {
                    let list = foreign.map { "\($0)" }.joined(separator: ", ")
                    return Output.error(
                        "parley: these processes are another user's and go on: \(list)")
                }
            }
            _ = wait(for: signals, until: NodeClient.now + .milliseconds(50))
        }
    }
}
