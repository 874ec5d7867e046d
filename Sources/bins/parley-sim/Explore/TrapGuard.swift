@preconcurrency import Glibc

/// Re-executes the program when a state machine traps during `explore`. The new process repeats the
/// search up to the step that trapped, and reports the path to it instead of taking that step.
///
/// The search is deterministic, so a state number and an action number identify the step. The
/// signal handler does not allocate.
enum TrapGuard {
    private nonisolated(unsafe) static var state: UInt32 = .max
    private nonisolated(unsafe) static var action: UInt32 = .max
    private nonisolated(unsafe) static var cursor: UnsafeMutablePointer<CChar>?
    private nonisolated(unsafe) static var argv: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>?

    static func recordStep(_ newState: UInt32, _ newAction: UInt32) {
        state = newState
        action = newAction
    }

    static func install() {
        var arguments = CommandLine.arguments
        if let index = arguments.firstIndex(of: "--trapped"), index + 1 < arguments.count {
            // This process is already a restart. If it traps too, the first trap was in a liveness
            // check and this is a different one, so the next restart skips liveness checks.
            arguments.replaceSubrange(index...index + 1, with: ["--liveness", "0"])
        }
        let newArgv = UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>.allocate(
            capacity: arguments.count + 3)
        for (offset, argument) in arguments.enumerated() { newArgv[offset] = strdup(argument) }
        let buffer = UnsafeMutablePointer<CChar>.allocate(capacity: 32)
        newArgv[arguments.count] = strdup("--trapped")
        newArgv[arguments.count + 1] = buffer
        newArgv[arguments.count + 2] = nil
        argv = newArgv
        cursor = buffer
        // A process that was started from a signal handler inherits its blocked signals.
        var emptySet = sigset_t()
        sigemptyset(&emptySet)
        sigprocmask(SIG_SETMASK, &emptySet, nil)
        onTrap { _ in TrapGuard.restart() }
    }

    private static func restart() {
        if state == .max {
            let text: StaticString = "a state machine trapped while building the initial state\n"
            _ = write(2, text.utf8Start, text.utf8CodeUnitCount)
        } else if let argv {
            forEachDigit(of: UInt64(state)) { append($0) }
            append(UInt8(ascii: ":"))
            forEachDigit(of: UInt64(action)) { append($0) }
            append(0)
            execv("/proc/self/exe", argv)
        }
        _exit(4)
    }

    private static func append(_ byte: UInt8) {
        cursor?.pointee = CChar(byte)
        cursor? += 1
    }
}
