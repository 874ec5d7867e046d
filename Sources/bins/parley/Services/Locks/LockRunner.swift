import Glibc
import LiveCodecs
import LiveLoop
import ProgramKit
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
/// a node or DNS server may hang, and standard error may have no reader. If this process is killed
/// or suspended, the guard of the `GuardedCommand` stops it.
struct LockRunner {
    private var nodes: NodeClient
    let path: String
    /// Nil to make one up. Without an owner, any `DELETE` without a token would release the lock.
    let owner: String?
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

    init(
        _ nodes: NodeClient, path: String, owner: String?, lease: Interval, keep: Interval,
        command: [String]
    ) {
        self.nodes = nodes
        self.path = path
        self.owner = owner
        self.lease = lease
        self.keep = keep
        self.command = command
    }

    /// Runs the command and returns its exit code.
    mutating func run(query: String, maxWait: Interval) throws -> Int32 {
        guard var child = GuardedCommand(command, gracePeriod: gracePeriod) else { return 127 }
        defer { child.dismissGuard() }
        // A broken pipe on standard error must not end this process, and with it the command.
        signal(SIGPIPE, SIG_IGN)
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
                    return supervise(&child)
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
        let target = { [path, owner] (wait: Interval) in
            "\(path)?ttl=\(lease.inSeconds)&wait=\(wait.inSeconds)\(query)"
                + "&owner=\(pathSegment(owner ?? Self.uniqueOwner()))"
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
    private mutating func supervise(_ child: inout GuardedCommand) -> Int32 {
        var signals = sigset_t(of: [SIGCHLD, SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2])
        sigprocmask(SIG_BLOCK, &signals, nil)
        guard child.start(fence: token, until: heldUntil) else {
            release(token)
            return 127
        }
        var isTerminating = false
        while true {
            let status = child.poll()
            // Ignore the command's background processes, unless a termination signal was forwarded
            // to them.
            if case .exited(let code) = status, !isTerminating || child.processes.members.isEmpty {
                child.dismissGuard()
                // A renewal that began later would extend a short `keep` time.
                renewal?.wait()
                if keep > .zero { keepHeld(unless: signals) } else { release(token) }
                return code
            }
            let previousEnd = heldUntil
            guard maintainLease() else { return stop(child, because: "the lock was lost") }
            guard status != .unguarded else { return stop(child, because: "the guard has ended") }
            if heldUntil != previousEnd { child.allow(until: heldUntil) }
            let (signal, isFromTerminal) = signals.wait(for: .milliseconds(100))
            if let signal, signal != SIGCHLD, !child.sharesTerminal || !isFromTerminal {
                child.processes.send(signal)
                if signal != SIGUSR1, signal != SIGUSR2 { isTerminating = true }
            }
        }
    }

    /// Stops the command and its descendants, at the latest when the lease ends.
    private func stop(_ child: GuardedCommand, because reason: String) -> Int32 {
        let warning = BackgroundCall("words") {
            Output.error("parley: \(reason): stopping the command")
        }
        child.processes.stop(by: min(heldUntil, NodeClient.now + gracePeriod))
        warning.wait()
        return Self.lockLostExitCode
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
        let target = "\(path)?token=\(token)&ttl=\(lease.inSeconds)&shorten=false"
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
            let signal = signals.wait(for: .milliseconds(200)).signal
            if let signal, signal != SIGCHLD { break }
        } while NodeClient.now < heldUntil
        Output.error("parley: could not extend the lock for --keep: \(reason)")
    }

    private func release(_ token: String) {
        var client = nodes.forCleanup
        client.timeout = max(client.timeout, nodes.isInterrupted ? .zero : nodes.timeout)
        _ = try? client.request("DELETE", "\(path)?token=\(token)")
    }

    /// Identifies the holder to operators. Each attempt has its own, so that one whose response was
    /// lost does not look like a deadlock to the next.
    private static func uniqueOwner() -> String {
        let random = String(UInt32.random(in: .min ... .max), radix: 16)
        return "\(HostName.local)-\(getpid())-\(random)"
    }
}
