import ProgramKit
@preconcurrency import Glibc
import Protocols

/// The process between `parley` and a `GuardedCommand`. It has one thread, and uses no network.
struct CommandGuard {
    let parent: pid_t
    let channel: GuardChannel
    let gracePeriod: Interval

    /// Returns when the guard should exit.
    func run(lastArguments count: Int, sharesTerminal: Bool) {
        // Signals are meant for `parley` or the command.
        var all = sigset_t()
        var originalMask = sigset_t()
        sigfillset(&all)
        sigprocmask(SIG_SETMASK, &all, &originalMask)
        guard case .message(let fence) = channel.receive(waits: true),
            case .message(let text) = channel.receive(waits: true), let end = Int64(text),
            NodeClient.now < Instant(nanoseconds: end)
        else { return }
        setenv("PARLEY_FENCE", fence, 1)
        let processes = ProcessTree()
        let (command, error) = spawn(lastArguments: count, originalMask, sharesTerminal)
        // Whatever kills `parley` by its process group or by its name must miss the guard.
        setsid()
        rename()
        channel.send("\(error)")
        guard error == 0 else { return }
        processes.stop(by: watch(command, until: Instant(nanoseconds: end)))
    }

    /// Returns when the lease is over or `parley` is gone, with the time for SIGKILL.
    private func watch(_ command: pid_t, until firstEnd: Instant) -> Instant {
        var end = firstEnd
        while true {
            // Read before the channel, so that a guard that was paused sees all renewals first.
            let now = NodeClient.now
            switch channel.receive(waits: false) {
            case .message(let text): end = Int64(text).map { Instant(nanoseconds: $0) } ?? end
            case .closed: return min(end, now + gracePeriod)
            case .nothing:
                reap(reporting: command)
                guard now < end else { return end }
                _ = sigset_t(of: [SIGCHLD]).wait(for: min(.milliseconds(100), end - now))
            }
        }
    }

    /// This also reaps adopted orphans.
    private func reap(reporting command: pid_t) {
        var status: Int32 = 0
        while case let ended = waitpid(-1, &status, WNOHANG), ended > 0 {
            guard ended == command else { continue }
            let signal = status & 0x7F
            channel.send("\(signal == 0 ? (status >> 8) & 0xFF : 128 + signal)")
            if getppid() == parent { kill(parent, SIGCHLD) }
        }
    }

    /// Starts the command. Unlike `posix_spawn`, this can have the kernel kill it with the guard.
    private func spawn(
        lastArguments count: Int, _ mask: sigset_t, _ sharesTerminal: Bool
    ) -> (process: pid_t, error: Int32) {
        // The command's arguments need not be UTF-8.
        let argv = CommandLine.rawArguments.suffix(count).map(Optional.some) + [nil]
        var ends: [Int32] = [0, 0]
        guard pipe(&ends) == 0 else { return (0, errno) }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        let guardID = getpid()
        let child = fork()
        var error = child < 0 ? errno : 0
        if child == 0 {
            ProcessOption.parentDeathSignal.set(UInt(SIGKILL))
            guard getppid() == guardID else { _exit(127) }
            if !sharesTerminal { setpgid(0, 0) }
            var mask = mask
            sigprocmask(SIG_SETMASK, &mask, nil)
            execvp(argv[0]!, argv)
            error = errno
            _ = write(ends[1], &error, MemoryLayout<Int32>.size)
            _exit(127)
        }
        close(ends[1])
        // A successful `exec` closes the pipe.
        _ = read(ends[0], &error, MemoryLayout<Int32>.size)
        close(ends[0])
        return (child, error)
    }

    /// Replaces the name and the arguments that `ps` shows.
    private func rename() {
        "lock-guard".withCString { ProcessOption.name.set(UInt(bitPattern: $0)) }
        for (index, argument) in CommandLine.rawArguments.enumerated() {
            strncpy(argument, index == 0 ? "guard" : "", strlen(argument))
        }
    }
}
