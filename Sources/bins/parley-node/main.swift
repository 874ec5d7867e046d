import Console
import Glibc
import LiveNet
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
if let asked = arguments.first(where: { ["--help", "-h", "--version"].contains($0) }) {
    exit(program.run([asked]))
}

let settings: NodeSettings
do {
    settings = try NodeSettings(arguments: arguments, environment: Setting.environment)
} catch {
    complain("\(error)")
    exit(2)
}
exit(run(settings))

func run(_ settings: NodeSettings) -> Int32 {
    let log: Log
    do {
        if let path = settings.logFile {
            log = try Log(level: settings.logLevel, format: settings.logFormat, file: path)
        } else {
            log = Log(level: settings.logLevel, format: settings.logFormat)
        }
    } catch {
        complain("\(error)")
        return 2
    }
    // Checked here to exit with 2, so that systemd does not restart the node with the same files.
    do { _ = try settings.loadCertificate() } catch {
        log.error("\(error)", [:])
        if settings.logFile != nil { complain("\(error)") }
        return 2
    }
    for doubt in Setting.doubts(about: Setting.environmentNames) { log.warning(doubt, [:]) }
    for key in settings.ignoredKeys {
        log.warning("CONFIG_FILE: there is no setting \"\(key)\"; it is ignored", [:])
    }
    // systemd ignores lines that start with `export` or a byte order mark, so the list of members
    // can go missing unnoticed.
    if settings.address.isEmpty, settings.members.count == 1, settings.node != NodeID(1) {
        log.warning(
            "no PEERS, ALL_NODES or PEER_NODES: a new \(settings.node) is a cluster of its own", [:]
        )
    }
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
        log.error("cannot start: \(error)", [:])
        // Also report on standard error: the log file may be on the disk that failed.
        if settings.logFile != nil { complain("cannot start: \(error)") }
        loop.shutDown()
        return 1
    }
    if settings.members.count > 1 {
        switch settings.keySource {
        case .cluster: break
        case .clients:
            log.warning(
                "no CLUSTER_KEY: members use ENCRYPTION_KEY, which clients that send images know",
                [:])
        case .none:
            log.warning(
                "no CLUSTER_KEY: links between members can be read by whoever is on the way", [:])
        }
    }
    loop.onSignal(SIGHUP) {
        log.reopen()
        node.renewCertificate()
        for provider in settings.providers { provider.requestRefresh() }
    }
    // The first signal drains the node; a second one stops it immediately.
    for signal in [SIGTERM, SIGINT] {
        loop.onSignal(signal) { node.isDraining ? node.end(.stopped) : node.drain() }
    }
    loop.run()
    node.shutDown()
    loop.shutDown()
    switch node.ending {
    case .stopped, nil:
        log.info("stopped", [:])
        return 0
    case .failed(let line):
        if settings.logFile != nil { complain(line) }
        return 1
    case .misplaced(let line):
        if settings.logFile != nil { complain(line) }
        return 2
    case .renamed(let id):
        do { try Storage.change(path: settings.dataDirectory, node: id) } catch {
            log.error("cannot start: \(error)", [:])
            return 1
        }
        return run(settings)
    }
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

func complain(_ line: String) { Output.error("parley-node: \(line)") }

func usage() -> String {
    var text = """
        usage: parley-node [--flag value ...]
               parley-node call METHOD URL [ARGUMENT ...]    (parley-node call --help)
               parley-node healthcheck
               parley-node --version

        One node of a Parley cluster. Each setting is a flag, or a variable of the environment, or a key in
        CONFIG_FILE (JSON, in lower case), looked for in that order.


        """
    let width = Setting.all.map { $0.flag.count + $0.form.count }.max() ?? 0
    for setting in Setting.all {
        let left = "\(setting.flag) \(setting.form)"
        let padding = String(repeating: " ", count: max(1, min(width, 44) + 3 - left.count))
        text += "  \(left)\(padding)\(setting.meaning)  [\(setting.variable)]\n"
    }
    text +=
        "\nExit status: 0 stopped as asked, 1 could not start or go on, 2 bad settings, or no member any more.\n"
    return text
}
