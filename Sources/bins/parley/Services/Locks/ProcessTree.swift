import Glibc
import LiveLoop
import ProgramKit
import Protocols

/// The processes that this one has started, with all their descendants.
struct ProcessTree {
    /// A child that is not part of the tree, although its descendants are.
    private let helper: pid_t?
    /// Child processes of the shell that `exec`ed this program.
    private var inherited: [pid_t] = []

    /// Makes this process a subreaper, so that orphans stay in the tree.
    init(without helper: pid_t? = nil) {
        self.helper = helper
        // A process that was just forked has none, and need not search.
        if helper != nil { inherited = members }
        ProcessOption.childSubreaper.set(1)
    }

    /// Those that are still running.
    var members: [pid_t] {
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
            found += all.filter { $0.parent == parent && !inherited.contains($0.process) }
                .map(\.process)
            index += 1
        }
        return found.dropFirst().filter { $0 != helper }
    }

    /// Signals all members. Returns those that cannot be signaled because another user owns them.
    @discardableResult
    func send(_ signal: Int32) -> [pid_t] {
        members.filter { kill($0, signal) != 0 && errno == EPERM }
    }

    /// Stops all members: SIGTERM first, then SIGKILL at the deadline.
    func stop(by deadline: Instant) {
        send(SIGTERM)
        while true {
            // Repeat, because a process may have forked in the meantime.
            let unkillable = NodeClient.now >= deadline ? send(SIGKILL) : []
            let remaining = members
            if remaining.isEmpty { return }
            if remaining.allSatisfy(unkillable.contains) {
                let list = remaining.map { "\($0)" }.joined(separator: ", ")
                return Output.error(
                    "parley: cannot stop these processes, which belong to another user: \(list)")
            }
            let pause = min(.milliseconds(50), max(.milliseconds(1), deadline - NodeClient.now))
            usleep(UInt32(pause.nanoseconds / 1_000))
        }
    }
}

/// The options of `prctl`.
enum ProcessOption: Int32 {
    case parentDeathSignal = 1
    case name = 15
    case childSubreaper = 36

    func set(_ value: UInt) {
        // Swift cannot call a variadic C function.
        typealias Control = @convention(c) (Int32, UInt, UInt, UInt, UInt) -> Int32
        guard let control = dlsym(nil, "prctl") else { return }
        _ = unsafeBitCast(control, to: Control.self)(rawValue, value, 0, 0, 0)
    }
}

extension sigset_t {
    init(of signals: [Int32]) {
        self.init()
        sigemptyset(&self)
        for signal in signals { sigaddset(&self, signal) }
    }

    /// Waits for one of these blocked signals, and reports whether the terminal sent it. The signal
    /// is nil on timeout.
    func wait(for time: Interval) -> (signal: Int32?, isFromTerminal: Bool) {
        let nanoseconds = max(0, time.nanoseconds)
        var timeout = timespec(
            tv_sec: Int(nanoseconds / 1_000_000_000), tv_nsec: Int(nanoseconds % 1_000_000_000))
        var signals = self
        var info = siginfo_t()
        let signal = sigtimedwait(&signals, &info, &timeout)
        // Keyboard signals come from the kernel, which sets a positive code; `kill` does not.
        return signal > 0 ? (signal, info.si_code > 0) : (nil, false)
    }
}
