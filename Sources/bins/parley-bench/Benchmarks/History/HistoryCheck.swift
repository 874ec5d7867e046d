import LiveCodecs
import ProgramKit
import SimHost

/// The options of `parley-bench history`.
struct HistoryOptions: BenchOptions {
    var path: String?

    static let usage = """
        Usage: parley-bench history FILE

        Checks that the calls on each cached value, register and lock are linearizable. For each key
        that is not, it prints the calls that conflict. `make trial` records such a history.

        FILE, or standard input for -, has one JSON object for each call. Keys are unused at first,
        and numbers are integers from 0.

          client, key          names
          object, call         value: get, set, delete or increment (by 1)
                               register: get or set
                               lock: acquire, commit or release
          value, if_version    the arguments of set; the version is 0 or from an earlier result
          fence                the argument of commit and release
          invoked, returned    microseconds on one clock
          outcome              ok
                               refused: because of a version or the holder of a lock
                               failed: without effect, for any other reason
                               unknown: may take effect at any later time, or never
          result               an object with the value, version or fence that the call returned
          error                optional text for the output

        Exit codes: 0 linearizable; 1 not linearizable, undecided or unreadable; 2 bad arguments.
        """

    static var table: [BenchOption<Self>] { [] }

    mutating func addOperand(_ argument: String) throws(UsageError) {
        guard path == nil, !argument.hasPrefix("--") else { throw .unknown(argument) }
        path = argument
    }
}

/// Gives each key of a recorded history to the simulator's linearizability checker. A history is
/// linearizable if that of each object is (Herlihy and Wing 1990, theorem 1).
enum HistoryCheck {
    static func run(_ options: HistoryOptions) throws -> Bool {
        guard let path = options.path else { throw UsageError("FILE is missing") }
        let calls = try read(path).sorted { $0.invoked < $1.invoked }
        let objects = Dictionary(grouping: calls) { "\($0.object.rawValue) \($0.key)" }
        var failures = 0
        for (name, calls) in objects.sorted(by: { $0.key < $1.key }) {
            let problem =
                switch calls[0].object {
                case .value: check(calls, against: SequentialValue.self)
                case .register: check(calls, against: SequentialRegister.self)
                case .lock: check(calls, against: SequentialLock.self)
                }
            guard let problem else { continue }
            Output.line("\(name): \(problem)")
            failures += 1
        }
        let verdict = failures == 0 ? "linearizable" : "\(failures) rejected"
        Output.line("\(calls.count) calls on \(objects.count) keys: \(verdict)")
        return failures == 0
    }

    private static func read(_ path: String) throws(BenchFailure) -> [HistoryCall] {
        guard let bytes = Files.contents(of: path) else {
            throw BenchFailure("cannot read \(path)")
        }
        let reader = JSONReader()
        var calls: [HistoryCall] = []
        let lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        for (index, line) in lines.enumerated() where !line.isEmpty {
            guard (try? reader.parse(Array(line))) != nil, let call = HistoryCall(reader) else {
                throw BenchFailure("line \(index + 1) of \(path) is not a call")
            }
            calls.append(call)
        }
        guard !calls.isEmpty else { throw BenchFailure("\(path) has no calls") }
        return calls
    }

    /// Returns what is wrong with the calls on one key; nil if they are linearizable.
    private static func check<Model: HistoryModel>(_ all: [HistoryCall], against _: Model.Type)
        -> String?
    {
        // A read without a result neither changes nor shows anything.
        let calls = all.filter {
            $0.request.observed != nil || ($0.outcome == .unknown && $0.request.action != .get)
        }
        var history = RecordedHistory<HistoryCall.Request, HistoryCall.Response>()
        for call in calls {
            history.append(
                call.request, invoked: call.invoked, returned: call.returned,
                response: call.request.observed)
        }
        let verdict = history.check(initial: Model?.some(Model()), arbitrary: nil) {
            (state: inout Model?, request: HistoryCall.Request) -> HistoryCall.Response in
            if let response = state?.apply(request) { return response }
            state = Model(after: request)
            return request.observed ?? .refused
        }
        switch verdict {
        case .linearizable: return nil
        case .undecided: return "undecided: too many calls overlap or have an unknown outcome"
        case .violated(let index, let others, let legal):
            let call = calls[index]
            var lines = ["not linearizable", "No order explains", "  " + call.summary]
            if !others.isEmpty { lines += ["after"] + others.map { "  " + calls[$0].summary } }
            if !legal.isEmpty {
                lines += ["Legal responses"] + legal.prefix(4).map { "  \($0)" }
            }
            if let value = call.request.result.value,
                let writer = all.first(where: { $0.request.value == value })
            {
                lines += ["The value is from", "  " + writer.summary]
            }
            return lines.joined(separator: "\n  ")
        }
    }
}
