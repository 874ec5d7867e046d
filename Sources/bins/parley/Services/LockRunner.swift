import Console
import LiveCodecs
import LiveCore
import Protocols
import Glibc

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
struct LockRunner {
    private var nodes: NodeClient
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
    private var inheritedChildren: [pid_t] = []

    /// The result of an attempt to renew the lock.
    private enum Renewal {
        /// The new lease started at this time or later.
        case held(since: Instant)
        case lost
        /// No node gave a definite answer.
        case unknown
    }

    /// The exit code when the lock was lost while the command ran.
    static let lockLostExitCode: Int32 = 75
    /// A grant may never reach its client. So it has this lease, until a renewal confirms it.
    private static let provisionalLease = Interval.seconds(5)
    /// Up to this lease, a request that does not wait asks for all of it, and saves that renewal.
    private static let maxDirectLease = Interval.seconds(30)

    init(_ nodes: NodeClient, path: String, lease: Interval, keep: Interval, command: [String]) {
        self.nodes = nodes
        self.path = path
        self.lease = lease
        self.keep = keep
        self.command = command
    }

    /// Runs the command and returns its exit code.
    mutating func run(query: String, maxWait: Interval) throws -> Int32 {
        // A broken pipe on standard error must not kill this process: the command would keep
        // running.
        let hadDefaultSIGPIPE = signal(SIGPIPE, SIG_IGN) == nil
        let interruption = Interruption()
        defer { interruption.end() }
        nodes.interruption = interruption
        let end = NodeClient.now + maxWait
        let isDirect = maxWait == .zero && lease <= Self.maxDirectLease
        var initialLease = isDirect ? lease : min(lease, Self.provisionalLease)
        for attempt in 1... {
            let requestedAt = NodeClient.now
            let wait = max(.zero, end - requestedAt)
            let response = try acquire(for: initialLease, query: query, wait: wait)
            let isLast = attempt >= 3 && NodeClient.now >= end
            let reader = JSONReader()
            try? reader.parse(response.body)
            if response.status == .ok {
                guard let granted = reader.string("token") else {
                    Output.error("parley: the server is not a Parley node")
                    return 3
                }
                token = granted
                let result = confirm(since: initialLease == lease ? requestedAt : nil)
                if case .held = result, apply(result), !interruption.isPending {
                    interruption.handOver()
                    nodes.interruption = nil
                    return superviseCommand(
                        mask: interruption.originalMask, hadDefaultSIGPIPE: hadDefaultSIGPIPE)
                }
                // An unanswered confirmation may have been applied. `keep` does not apply, because
                // the command has not run.
                release(token)
                if interruption.isPending { interruption.end() }
                guard case .lost = result, !isLast else { break }
            } else if isLast || reader.string("title") != "Stale token" {
                return response.reportFailure()
            }
            // The grant has expired. A slow cluster needs a longer lease to confirm the next one.
            initialLease = min(lease, initialLease + initialLease)
            usleep(100_000)
        }
        Output.error("parley: the lock was lost before the command could start")
        return Self.lockLostExitCode
    }

    /// Asks for the lock once. If the outcome stays unknown, releases what may have been granted.
    private func acquire(
        for lease: Interval, query: String, wait: Interval
    ) throws -> HTTPResponse {
        let target = { [path] (wait: Interval) in
            "\(path)?ttl=\(lease.inSeconds)&wait=\(wait.inSeconds)\(query)"
        }
        guard wait == .zero else { return try nodes.post(for: wait, target) }
        return try nodes.requestGrant(target(.zero)) { response in
            if response.status == .ok { release(JSONObject(response.body).cell("token")) }
        }
    }

    /// Renews a new grant until at least half of the whole lease is known to remain.
    ///
    /// - Parameter start: When the whole lease was requested; nil for a provisional grant.
    private func confirm(since start: Instant?) -> Renewal {
        let deadline = NodeClient.now + min(lease, max(nodes.timeout, .seconds(30)))
        var result = start.map { Renewal.held(since: $0) } ?? renew()
        while true {
            switch result {
            case .held(let start): if NodeClient.now < start + lease / 2 { return result }
            case .lost: return result
            case .unknown: usleep(100_000)
            }
            guard NodeClient.now < deadline, !nodes.isInterrupted else { return .unknown }
            result = renew()
        }
    }

    /// Runs the command while the lock is held, and forwards signals to it.
    private mutating func superviseCommand(mask: sigset_t, hadDefaultSIGPIPE: Bool) -> Int32 {
        var signals = sigset_t()
        sigemptyset(&signals)
        for signal in [SIGCHLD, SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2] {
            sigaddset(&signals, signal)
        }
        signal(SIGCHLD, SIG_DFL)
        sigprocmask(SIG_BLOCK, &signals, nil)
        // With a controlling terminal the command stays in this process group, so that it can read
        // input and receives keyboard signals directly.
        let terminal = open("/dev/tty", O_RDONLY | O_CLOEXEC)
        if terminal >= 0 { close(terminal) }
        let usesNewProcessGroup = terminal < 0
        inheritedChildren = descendants()
        adoptOrphans()
        guard let child = spawn(mask: mask, usesNewProcessGroup, hadDefaultSIGPIPE) else {
            release(token)
            return 127
        }
        var code: Int32?
        var isTerminating = false
        while true {
            code = exitCode(of: child) ?? code
            // Ignore the command's background processes, unless a termination signal was forwarded
            // to them.
            if let code, !isTerminating || descendants().isEmpty {
                // A renewal that began later would overwrite the `keep` time.
                renewal?.wait()
                if keep > .zero { keepHeld(unless: signals) } else { release(token) }
                return code
            }
            let (signal, isFromTerminal) = wait(
                for: signals, until: NodeClient.now + .milliseconds(100))
            if let signal, signal != SIGCHLD, usesNewProcessGroup || !isFromTerminal {
                send(signal)
                if signal != SIGUSR1, signal != SIGUSR2 { isTerminating = true }
            }
            if !maintainLease() {
                let warning = BackgroundCall("words") {
                    Output.error("parley: the lock was lost: stopping the command")
                }
                stop(signals)
                warning.wait()
                return Self.lockLostExitCode
            }
        }
    }

    /// How long the command has between SIGTERM and SIGKILL.
    private var gracePeriod: Interval { min(.seconds(5), lease / 6) }

    /// Renews the lock when due. Returns false if it is lost, or could expire within the grace
    /// period.
    private mutating func maintainLease() -> Bool {
        if let result = renewal?.result {
            renewal = nil
            guard apply(result) else { return false }
        }
        if renewal == nil, NodeClient.now >= renewAt {
            let run = self
            renewal = BackgroundCall("renewal") { run.renew() }
        }
        return NodeClient.now + gracePeriod < heldUntil
    }

    private func renew() -> Renewal {
        let requestedAt = NodeClient.now
        var client = nodes
        // A hung node must leave time to try the others.
        client.timeout = min(.seconds(5), lease / 12)
        let target = "\(path)?token=\(token)&ttl=\(lease.inSeconds)"
        guard let response = try? client.request("PUT", target), response.status.code < 500 else {
            return .unknown
        }
        return response.status == .ok ? .held(since: requestedAt) : .lost
    }

    /// Updates the lease's expiry and the next renewal time. Returns false if the lock is lost.
    private mutating func apply(_ renewal: Renewal) -> Bool {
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
    private func keepHeld(unless signals: sigset_t) {
        var reason = "no node answers"
        repeat {
            let result = try? nodes.request("PUT", "\(path)?token=\(token)&ttl=\(keep.inSeconds)")
            if result?.status == .ok { return }
            reason = result?.detail ?? reason
            if let result, result.status.code < 500 { break }
            let signal = wait(for: signals, until: NodeClient.now + .milliseconds(200)).signal
            if let signal, signal != SIGCHLD { break }
        } while NodeClient.now < heldUntil
        Output.error("parley: could not extend the lock for --keep: \(reason)")
    }

    private func release(_ token: String) {
        var client = nodes.forCleanup
        client.timeout = max(client.timeout, nodes.isInterrupted ? .zero : nodes.timeout)
        _ = try? client.request("DELETE", "\(path)?token=\(token)")
    }

    // MARK: The child process

    private func spawn(mask: sigset_t, _ usesNewProcessGroup: Bool, _ hadDefaultSIGPIPE: Bool)
        -> pid_t?
    {
        setenv("PARLEY_FENCE", token, 1)
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        var mask = mask
        posix_spawnattr_setsigmask(&attributes, &mask)
        var flags = POSIX_SPAWN_SETSIGMASK
        if usesNewProcessGroup {
            flags |= POSIX_SPAWN_SETPGROUP
            posix_spawnattr_setpgroup(&attributes, 0)
        }
        if hadDefaultSIGPIPE {
            flags |= POSIX_SPAWN_SETSIGDEF
            var signals = sigset_t()
            sigemptyset(&signals)
            sigaddset(&signals, SIGPIPE)
            posix_spawnattr_setsigdefault(&attributes, &signals)
        }
        posix_spawnattr_setflags(&attributes, Int16(flags))
        // The command is the end of this program's arguments, and need not be UTF-8.
        let argv = CommandLine.rawArguments.suffix(command.count).map(Optional.some) + [nil]
        var child: pid_t = 0
        let status = posix_spawnp(&child, argv[0]!, nil, &attributes, argv, environ)
        guard status == 0 else {
            let isShellLine = command.count == 1 && command[0].contains(" ")
            Output.error(
                "parley: \(command[0]): \(String(cString: strerror(status)))"
                    + (isShellLine ? "; to run a shell command line, use sh -c '...'" : ""))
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
    private func descendants() -> [pid_t] {
        let all = Files.names(in: "/proc").compactMap { name -> (process: pid_t, parent: pid_t)? in
            guard let process = pid_t(name), let line = Files.contents(of: "/proc/\(name)/stat")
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
        var index = 0
        while index < found.count {
            let parent = found[index]
            found += all.filter { $0.parent == parent && !inheritedChildren.contains($0.process) }
                .map(\.process)
            index += 1
        }
        return Array(found.dropFirst())
    }

    /// Signals all descendants. Returns those that cannot be signaled because another user owns
    /// them.
    @discardableResult
    private func send(_ signal: Int32) -> [pid_t] {
        descendants().filter { kill($0, signal) != 0 && errno == EPERM }
    }

    /// Waits for a signal and reports whether the terminal sent it. The signal is nil on timeout.
    private func wait(
        for signals: sigset_t, until time: Instant
    ) -> (signal: Int32?, isFromTerminal: Bool) {
        let remaining = max(.zero, time - NodeClient.now)
        var timeout = timespec(
            tv_sec: Int(remaining.nanoseconds / 1_000_000_000),
            tv_nsec: Int(remaining.nanoseconds % 1_000_000_000))
        var signals = signals
        var info = siginfo_t()
        let signal = sigtimedwait(&signals, &info, &timeout)
        // Keyboard signals come from the kernel, which sets a positive code; `kill` does not.
        return signal > 0 ? (signal, info.si_code > 0) : (nil, false)
    }

    /// Stops the command and its descendants: SIGTERM first, then SIGKILL when the grace period or
    /// the lease ends.
    private func stop(_ signals: sigset_t) {
        send(SIGTERM)
        let deadline = min(heldUntil, NodeClient.now + gracePeriod)
        while !descendants().isEmpty {
            // Repeat, because a process may have forked in the meantime.
            if NodeClient.now >= deadline {
                let unkillable = send(SIGKILL)
                if !unkillable.isEmpty, descendants().allSatisfy(unkillable.contains) {
                    let list = unkillable.map { "\($0)" }.joined(separator: ", ")
                    return Output.error(
                        "parley: cannot stop these processes, which belong to another user: \(list)"
                    )
                }
            }
            _ = wait(for: signals, until: NodeClient.now + .milliseconds(50))
        }
    }
}
