import Glibc
import LiveLoop
import LiveServer
import ProgramKit
import SimNet

/// The options of `parley-bench disk`.
struct DiskOptions: BenchOptions {
    var path: String?
    var segmentBytes = 4_096
    var dieAfterMicroseconds: Int?
    var script: DiskScript?

    static let usage = """
        Usage: parley-bench disk --path DIR [--segment BYTES] [--die-after MICROSECONDS] SCRIPT

        Runs a script of storage operations on a data directory, such as
        'append 10 2000; vote; turn; rewrite 1; snapshot 2 100; settle', and prints

          began BOOT          the directory is open
          did N               action N of the script, counted from 0, is about to run
          write TOKEN         writes up to the token are durable
          snapshot TOKEN      the snapshot is durable
          stopped             the directory is closed

        With --die-after, a signal kills the process that long after the directory is opened.
        """

    static var table: [BenchOption<Self>] {
        [
            .value("--path", \.path) { $0 },
            .number("--segment", \.segmentBytes, in: 1...1 << 30),
            .number("--die-after", \.dieAfterMicroseconds, in: 1...999_999),
        ]
    }

    mutating func addOperand(_ argument: String) throws(UsageError) {
        guard script == nil, let parsed = DiskScript(argument) else {
            throw UsageError("'\(argument)' is not a valid script")
        }
        script = parsed
    }
}

/// Runs a disk script on a real data directory and prints one line per event. The conformance tests
/// kill it at arbitrary moments, and compare its output with the simulated disk.
final class DiskRun {
    private let loop = Loop()
    private let storage: Storage
    private var player = DiskPlayer()
    private var failure: StorageFailure?

    static func run(_ options: DiskOptions) throws(UsageError) -> Bool {
        guard let path = options.path, let script = options.script else {
            throw UsageError("disk takes --path DIR and a script")
        }
        let run: DiskRun
        do throws(StorageError) {
            run = try DiskRun(path: path, segment: options.segmentBytes)
        } catch {
            Output.error("\(error)")
            return false
        }
        if let delay = options.dieAfterMicroseconds { dieAfter(delay) }
        return run.perform(script)
    }

    /// The default action of SIGALRM ends the process at once, whatever its threads are doing.
    private static func dieAfter(_ microseconds: Int) {
        var timer = itimerval()
        timer.it_value.tv_usec = microseconds
        setitimer(__itimer_which_t(ITIMER_REAL.rawValue), &timer, nil)
    }

    private init(path: String, segment: Int) throws(StorageError) {
        let opened = try Storage.open(
            loop: loop, path: path, node: NodeID(1), segmentLimit: segment)
        storage = opened.storage
        player.began(opened.identity.boot, opened.durable)
        Output.line("began \(opened.identity.boot.rawValue)")
        storage.onPersisted = { [unowned self] in
            Output.line("write \($0.sequence)")
            execute(player.handle(.persisted($0)))
        }
        storage.onSnapshotSaved = { [unowned self] in
            Output.line("snapshot \($0.sequence)")
            execute(player.handle(.snapshotSaved($0)))
        }
        storage.onFailure = { [unowned self] in failure = $0 }
    }

    private func perform(_ script: DiskScript) -> Bool {
        for (number, action) in script.actions.enumerated() {
            while player.mustWait, failure == nil { loop.runOnce() }
            Output.line("did \(number)")
            execute(player.perform(action))
            switch action {
            case .turn: loop.runOnce(waiting: false)
            case .settle: while !player.isSettled, failure == nil { loop.runOnce() }
            case .append, .vote, .rewrite, .snapshot, .install, .end: break
            }
        }
        let closeFailure = storage.close()
        if let failure = failure ?? closeFailure {
            Output.error("\(failure)")
            return false
        }
        Output.line("stopped")
        loop.shutDown()
        return true
    }

    private func execute(_ effects: [NodeEffect]) {
        for effect in effects {
            switch effect {
            case .persist(let write, let token): storage.persist(write, token)
            case .saveSnapshot(let snapshot, let token): storage.saveSnapshot(snapshot, token)
            case .compactLog(let index): storage.compact(through: index)
            case .send, .reply, .deliver, .close, .note, .halt, .call, .abandonCall, .imageFile,
                .storage:
                break
            }
        }
    }
}
