import Glibc
import LiveLoop
import LiveServer
import ProgramKit
import Protocols

/// The server, `parley-node [--flag value ...]`, and the subcommands that query a running node.
///
/// Exit status: 0 stopped on request, 1 failed to start or continue, 2 bad settings or no longer a
/// member.

let arguments = Array(CommandLine.arguments.dropFirst())
let program = Program(
    "parley-node", usage(),
    [
        .init("call", CallCommand.usage) { try CallCommand(&$0).run() },
        .init("healthcheck", HealthCommand.usage, run: HealthCommand.run),
    ])
if let name = arguments.first, !name.hasPrefix("-") { exit(program.run(arguments)) }
if let option = arguments.first(where: { ["--help", "-h", "--version"].contains($0) }) {
    exit(program.run([option] + arguments.filter { $0 == "--verbose" }))
}

configureAllocator()
let settings: NodeSettings
do {
    settings = try NodeSettings(arguments: arguments, environment: Setting.environment)
} catch {
    printError("\(error)")
    exit(2)
}
// A `Log` keeps its file and its reserve of disk space until the process exits, so all calls of `run`
// share this one.
let log: Log
do {
    if let path = settings.logFile {
        log = try Log(level: settings.logLevel, format: settings.logFormat, file: path)
    } else {
        log = Log(level: settings.logLevel, format: settings.logFormat)
    }
} catch {
    printError("\(error)")
    exit(2)
}
CrashReporter.install(log: log)
signal(SIGHUP, SIG_IGN)
while true {
    if let status = run(settings, log) { exit(status) }
}

/// Returns the exit status, or nil if the node must start again.
func run(_ settings: NodeSettings, _ log: Log) -> Int32? {
    // Checked here to exit with 2, so that systemd does not restart the node with the same files.
    do { _ = try settings.loadCertificate() } catch {
        log.writeLast(.error, "\(error)")
        if settings.logFile != nil { printError("\(error)") }
        return 2
    }
    logRemarks(about: settings, log)
    // Each client needs a file descriptor.
    raiseDescriptorLimit()
    unblockSignals()
    for provider in settings.providers { provider.start(log: log) }
    defer { for provider in settings.providers { provider.stop() } }
    let loop = Loop()
    let node: LiveNode
    do {
        node = try LiveNode(loop: loop, log: log, settings: settings)
    } catch {
        log.writeLast(.error, "cannot start: \(error)")
        // Also report on standard error: the log file may be on the disk that failed.
        if settings.logFile != nil { printError("cannot start: \(error)") }
        loop.shutDown()
        return 1
    }
    if settings.members.count > 1 { warnIfNoClusterKey(settings, log) }
    loop.onSignal(SIGHUP) {
        log.reopen()
        node.reloadCertificate()
        for provider in settings.providers { provider.requestRefresh() }
    }
    loop.run()
    if node.exitReason == .reloading {
        // The node starts again to load the leader's snapshot. The loop has stopped, so its signal
        // handlers would drop a request to stop. End at once instead, as during a start.
        for number in [SIGTERM, SIGINT] { CrashReporter.handle(number) }
    }
    node.shutDown()
    loop.shutDown()
    // SIGHUP would end the process until the next run handles it, and systemd would not restart it.
    signal(SIGHUP, SIG_IGN)
    switch node.exitReason {
    case .stopped, nil:
        log.writeLast(.info, "stopped on request")
        return 0
    case .failed(let line):
        if settings.logFile != nil { printError(line) }
        return 1
    case .needsOperator(let line):
        if settings.logFile != nil { printError(line) }
        return 2
    case .renamed(let id):
        do { try Storage.changeIdentity(path: settings.dataDirectory, node: id) } catch {
            log.writeLast(.error, "cannot start: \(error)")
            return 1
        }
    // The next run loads the leader's snapshot from disk, so free the old state first.
    case .reloading: node.releaseState()
    }
    // Closing the loop has restored the default actions.
    for number in [SIGTERM, SIGINT] { CrashReporter.handle(number) }
    return nil
}

func warnIfNoClusterKey(_ settings: NodeSettings, _ log: Log) {
    switch settings.keySource {
    case .cluster: break
    case .clients:
        log.warning(
            "no CLUSTER_KEY: members use ENCRYPTION_KEY, which image clients also know",
            [:])
    case .none:
        log.warning(
            "no CLUSTER_KEY: anyone on the network path can read the traffic between members",
            [:])
    }
}

func logRemarks(about settings: NodeSettings, _ log: Log) {
    for warning in Setting.typoWarnings(about: Setting.environmentNames) {
        log.warning(warning, [:])
    }
    for key in settings.ignoredKeys {
        log.warning("CONFIG_FILE: unknown setting \"\(key)\"; it is ignored", [:])
    }
    if let warning = settings.memoryWarning { log.warning(warning, [:]) }
    if let note = settings.stateLimitNote { log.info(note, [:]) }
}

/// The parent process may have blocked signals, in which case only SIGKILL would stop the node.
func unblockSignals() {
    var signals = sigset_t()
    sigemptyset(&signals)
    sigaddset(&signals, SIGTERM)
    sigaddset(&signals, SIGINT)
    sigaddset(&signals, SIGHUP)
    sigprocmask(SIG_UNBLOCK, &signals, nil)
}

func printError(_ line: String) { Output.error("parley-node: \(line)") }

func usage() -> String {
    var text = """
        usage: parley-node [--flag value ...]
               parley-node call METHOD URL [ARGUMENT ...]    (parley-node call --help)
               parley-node healthcheck
               parley-node --version [--verbose]             (--verbose lists its libraries)

        Runs one node of a Parley cluster. Each setting is read from a flag, an environment
        variable or a lowercase key in the JSON file CONFIG_FILE, in that order of precedence.


        """
    let width = Setting.all.map { $0.flag.count + $0.placeholder.count }.max() ?? 0
    for setting in Setting.all {
        let column = "\(setting.flag) \(setting.placeholder)"
        let padding = String(repeating: " ", count: max(1, min(width, 44) + 3 - column.count))
        text += "  \(column)\(padding)\(setting.help)  [\(setting.variable)]\n"
    }
    text +=
        "\nExit status: 0 stopped on request, 1 failed to start or continue, 2 bad settings or no longer a member.\n"
    return text
}
