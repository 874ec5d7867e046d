import Glibc

/// When a state machine traps, prints the current seed or event. Then it replaces the process by a
/// `TrapReport`, which exits with code 4.
///
/// A signal handler must not allocate, so everything that it reads is prepared in advance.
enum CrashGuard {
    private nonisolated(unsafe) static var kind: StaticString = "seed"
    private nonisolated(unsafe) static var command: UnsafeMutablePointer<CChar>?
    private nonisolated(unsafe) static var options: UnsafeMutablePointer<CChar>?
    /// The arguments of the `TrapReport`, which include `numbers`.
    private nonisolated(unsafe) static var argv: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>?
    private nonisolated(unsafe) static let numbers =
        UnsafeMutablePointer<CChar>.allocate(capacity: 21 * (CallStack.maxDepth + 1) + 1)
    /// Only the first thread that traps reports.
    private nonisolated(unsafe) static let reportLock = Lock()
    /// One slot per thread: its seed plus 1, or 0 if idle. Threads that do not fit share slot 0.
    private nonisolated(unsafe) static let seeds = {
        let table = UnsafeMutablePointer<UInt>.allocate(capacity: 512)
        table.initialize(repeating: 0, count: 512)
        return table
    }()
    private nonisolated(unsafe) static var threadCount = 0
    private nonisolated(unsafe) static let lock = Lock()
    /// The thread-local key for the address of a thread's slot.
    private static let slotKey: pthread_key_t = {
        var key = pthread_key_t()
        pthread_key_create(&key, nil)
        return key
    }()

    /// Installs the signal handlers. The printed replay command is `command`, the seed, then
    /// `options`. If `options` is nil, it is `command` alone.
    /// `repetition` lets the report repeat the run: the arguments of `run-scenario`, or those of
    /// `replay` without the seed.
    static func install(
        _ kind: StaticString = "seed", command text: String, options tail: String? = nil,
        repetition: [String] = []
    ) {
        self.kind = kind
        command = strdup("\nreplay:  " + text)
        options = tail.flatMap { strdup($0) }
        let arguments =
            [CommandLine.arguments[0], TrapReport.option, "", text, tail ?? "-"] + repetition
        argv = .allocate(capacity: arguments.count + 1)
        for (index, argument) in arguments.enumerated() { argv?[index] = strdup(argument) }
        argv?[2] = numbers
        argv?[arguments.count] = nil
        reportLock.withLock { CallStack.prepare() }
        onTrap { _ in CrashGuard.reportLock.withLock { CrashGuard.report() } }
    }

    /// Records the seed that the calling thread is running, or nil if it is idle.
    static func setCurrentSeed(_ seed: UInt64?) {
        threadSlot().pointee = seed.map { UInt($0 &+ 1) } ?? 0
    }

    private static func threadSlot() -> UnsafeMutablePointer<UInt> {
        if let existing = pthread_getspecific(slotKey) {
            return existing.assumingMemoryBound(to: UInt.self)
        }
        let threadSlot = lock.withLock {
            threadCount += 1
            return seeds + (threadCount < 512 ? threadCount : 0)
        }
        pthread_setspecific(slotKey, threadSlot)
        // After a stack overflow, the handler needs a stack of its own.
        let size = 65_536
        var stack = stack_t(ss_sp: malloc(size), ss_flags: 0, ss_size: size)
        sigaltstack(&stack, nil)
        return threadSlot
    }

    private static func report() {
        if let slotValue = pthread_getspecific(slotKey)?.load(as: UInt.self), slotValue > 0 {
            writeError("\ncrashed: a machine trapped in ")
            writeError(kind)
            writeError(" ")
            write(UInt64(slotValue - 1), to: 2)
            writeError("\n")
            executeReport(UInt64(slotValue - 1))
        }
        _exit(4)
    }

    private static func executeReport(_ seed: UInt64) {
        var cursor = numbers
        func append(_ number: UInt64) {
            forEachDigit(of: number) {
                cursor.pointee = CChar($0)
                cursor += 1
            }
            cursor.pointee = CChar(UInt8(ascii: ","))
            cursor += 1
        }
        append(seed)
        CallStack.forEachOffset { append($0) }
        cursor.pointee = 0
        if let argv { execv("/proc/self/exe", argv) }
    }

    /// Safe to call from a signal handler.
    static func printRunningSeeds() {
        for thread in 0..<512 where seeds[thread] > 0 {
            writeError("\nrunning: seed ")
            printSeed(seeds[thread])
        }
    }

    private static func printSeed(_ slotValue: UInt) {
        let seed = UInt64(slotValue - 1)
        write(seed, to: 2)
        if let command { _ = write(2, command, strlen(command)) }
        if let options {
            writeError(" ")
            write(seed, to: 2)
            _ = write(2, options, strlen(options))
        }
        writeError("\n")
    }

    private static func writeError(_ text: StaticString) {
        _ = write(2, text.utf8Start, text.utf8CodeUnitCount)
    }
}

/// Writes a number in decimal without allocating.
func write(_ number: UInt64, to file: Int32) {
    forEachDigit(of: number) { digit in
        var digit = digit
        _ = Glibc.write(file, &digit, 1)
    }
}

/// Installs `handler` for every signal that a trap can raise.
func onTrap(_ handler: @escaping @convention(c) (Int32) -> Void) {
    var action = sigaction()
    action.__sigaction_handler.sa_handler = handler
    action.sa_flags = SA_ONSTACK
    for number in [SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE, SIGABRT] {
        sigaction(number, &action, nil)
    }
}

/// Calls `body` with each decimal digit in ASCII, without allocating.
func forEachDigit(of number: UInt64, _ body: (UInt8) -> Void) {
    var divisor: UInt64 = 1
    while number / divisor >= 10 { divisor *= 10 }
    while divisor > 0 {
        body(UInt8(48 + number / divisor % 10))
        divisor /= 10
    }
}
