@preconcurrency import Glibc

/// Re-executes the program when a state machine traps during `explore`. The new process repeats the
/// search up to the step that trapped, and reports the path to it instead of taking that step.
///
/// The search is deterministic, so a state number and an action number identify the step. The
/// signal handler does not allocate.
enum TrapGuard {
    private nonisolated(unsafe) static var state: UInt32 = .max
    private nonisolated(unsafe) static var action: UInt32 = .max
    private nonisolated(unsafe) static var place: UnsafeMutablePointer<CChar>?
    private nonisolated(unsafe) static var words:
        UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>?

    static func note(_ newState: UInt32, _ newAction: UInt32) {
        state = newState
        action = newAction
    }

    static func arm() {
        var arguments = CommandLine.arguments
        if let place = arguments.firstIndex(of: "--trapped"), place + 1 < arguments.count {
            // This process is already a restart. If it traps too, the first trap was in a liveness
            // check and this is a different one, so the next restart skips liveness checks.
            arguments.replaceSubrange(place...place + 1, with: ["--liveness", "0"])
        }
        let fresh = UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>.allocate(
            capacity: arguments.count + 3)
        for (number, argument) in arguments.enumerated() { fresh[number] = strdup(argument) }
        let text = UnsafeMutablePointer<CChar>.allocate(capacity: 32)
        fresh[arguments.count] = strdup("--trapped")
        fresh[arguments.count + 1] = text
        fresh[arguments.count + 2] = nil
        (words, place) = (fresh, text)
        // A process that was started from a signal handler inherits its blocked signals.
        var none = sigset_t()
        sigemptyset(&none)
        sigprocmask(SIG_SETMASK, &none, nil)
        onTrap { _ in TrapGuard.restart() }
    }

    private static func restart() {
        if state == .max {
            let text: StaticString = "a machine traps in how the search begins\n"
            _ = write(2, text.utf8Start, text.utf8CodeUnitCount)
        } else if let words {
            forEachDigit(of: UInt64(state)) { append($0) }
            append(UInt8(ascii: ":"))
            forEachDigit(of: UInt64(action)) { append($0) }
            append(0)
            execv("/proc/self/exe", words)
        }
        _exit(4)
    }

    private static func append(_ byte: UInt8) {
        place?.pointee = CChar(byte)
        place? += 1
    }
}
