import Glibc
import LiveCodecs
import LiveLoop
import Protocols

/// Writes the last line of the log when a signal ends the process, and names the log entry that was
/// being applied.
///
/// The signal may have interrupted the allocator, so all lines are formatted in advance.
package enum CrashReporter {
    private struct Handler {
        let line: [UInt8]
        /// Has `placeholder` for the entry's index.
        let lineWithEntry: [UInt8]
        /// The Swift runtime's handler, which prints a backtrace, if it is enabled.
        var previous = sigaction()
    }

    private nonisolated(unsafe) static var handlers: [Int32: Handler] = [:]
    private nonisolated(unsafe) static var log: Log?
    private nonisolated(unsafe) static var applyingThread = pthread_t()
    /// Called when a precondition fails on that thread. Swift's `ud2` or `brk` never comes from inside
    /// the allocator or a lock, so it may use both.
    nonisolated(unsafe) static var onTrap: (() -> Void)?
    private static let placeholder = UInt8(ascii: "#")

    private static let faults = [
        SIGILL: "crashed (SIGILL)", SIGTRAP: "crashed (SIGTRAP)", SIGSEGV: "crashed (SIGSEGV)",
        SIGBUS: "crashed (SIGBUS)", SIGFPE: "crashed (SIGFPE)", SIGABRT: "aborted (SIGABRT)",
    ]
    private static let requests = [
        SIGTERM: "SIGTERM", SIGINT: "SIGINT", SIGQUIT: "SIGQUIT", SIGUSR1: "SIGUSR1",
        SIGUSR2: "SIGUSR2", SIGALRM: "SIGALRM", SIGXCPU: "SIGXCPU", SIGXFSZ: "SIGXFSZ",
    ]

    /// Call it once, on the thread that applies entries.
    package static func install(log: Log) {
        self.log = log
        applyingThread = pthread_self()
        for (number, event) in faults {
            handlers[number] = Handler(
                line: log.preparedLine("\(event): start it again, and report this with the log"),
                lineWithEntry: log.preparedLine(
                    "\(event) while applying entry #: \(EntryMonitor.remedy(for: "#"))"))
        }
        for (number, name) in requests {
            handlers[number] = Handler(
                line: log.preparedLine("ended by \(name)"),
                lineWithEntry: log.preparedLine("ended by \(name) while applying entry #"))
        }
        for number in handlers.keys { sigaction(number, nil, &handlers[number]!.previous) }
        // After a stack overflow, the handler needs a stack of its own.
        var stack = stack_t(ss_sp: malloc(256 << 10), ss_flags: 0, ss_size: 256 << 10)
        sigaltstack(&stack, nil)
        for (number, handler) in handlers where !isIgnored(handler.previous) { handle(number) }
        EntryMonitor.start(log: log)
    }

    private static func isIgnored(_ action: sigaction) -> Bool {
        unsafeBitCast(action.__sigaction_handler, to: Int.self)
            == unsafeBitCast(SIG_IGN, to: Int.self)
    }

    /// Makes a signal end the process at once, in place of the event loop's handler.
    package static func handle(_ number: Int32) {
        var action = sigaction()
        action.sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER
        action.__sigaction_handler.sa_sigaction = { CrashReporter.onSignal($0, $1, $2) }
        sigaction(number, &action, nil)
    }

    private static func onSignal(
        _ number: Int32, _ info: UnsafeMutablePointer<siginfo_t>?,
        _ context: UnsafeMutableRawPointer?
    ) {
        signal(number, SIG_DFL)
        let isTrap = number == SIGILL || number == SIGTRAP
        if isTrap, pthread_equal(applyingThread, pthread_self()) != 0 { onTrap.take()?() }
        report(number)
        if let previous = handlers[number]?.previous, previous.sa_flags & SA_SIGINFO != 0 {
            previous.__sigaction_handler.sa_sigaction(number, info, context)
            writeLine(for: number, to: STDERR_FILENO)
        }
        raise(number)
        // The first process of a container survives its own signals.
        _exit(128 + number)
    }

    /// Writes the last line. Safe to call from a signal handler.
    private static func report(_ number: Int32) {
        guard let log else { return }
        log.mute()
        log.freeReserve()
        writeLine(for: number, to: log.descriptor)
    }

    private static func writeLine(for number: Int32, to descriptor: Int32) {
        var reader = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
        guard let handler = handlers[number], poll(&reader, 1, 100) > 0 else { return }
        let entry = pthread_equal(applyingThread, pthread_self()) != 0 ? EntryMonitor.current : 0
        let template = entry == 0 ? handler.line : handler.lineWithEntry
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 512) { line in
            var count = 0
            func append(_ value: Int, width: Int = 1) {
                if value >= 10 || width > 1 { append(value / 10, width: width - 1) }
                line[count] = UInt8(ascii: "0") + UInt8(value % 10)
                count += 1
            }
            for byte in template {
                line[count] = byte
                if byte == placeholder { append(Int(clamping: entry)) } else { count += 1 }
            }
            let length = count
            let time = CivilTime(WallTime.now)
            // Overwrite the fields of 1970-01-01T00:00:00.000Z, and keep its separators.
            count = template.firstIndex(of: UInt8(ascii: "1")) ?? 0
            func overwrite(_ value: Int, width: Int = 2) {
                append(value, width: width)
                count += 1
            }
            overwrite(time.year, width: 4)
            overwrite(time.month)
            overwrite(time.day)
            overwrite(time.hour)
            overwrite(time.minute)
            overwrite(time.second)
            overwrite(time.millisecond, width: 3)
            _ = write(descriptor, line.baseAddress, length)
        }
    }
}
