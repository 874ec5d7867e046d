import Glibc
import LiveLoop
import LiveServer
import ProgramKit

/// Installs a bundle on this machine and starts its node. It never writes to a data directory.
struct BundleInstaller {
    static let tlsDirectory = "/etc/parley/tls"

    struct Options {
        var checksAddress = true
        var updatesSettings = false
        var replacesKey = false
    }

    let bundle: NodeBundle
    let options: Options

    private let settingsFile = "/etc/parley/parley.env"
    private let dataRoot = "/var/lib/parley"
    private var nodeFile: String { "/etc/parley/\(bundle.node).env" }
    private var unit: String { "parley@\(bundle.node)" }
    private var hasSystemd: Bool { SetupFiles.exists("/run/systemd/system") }

    func run() throws {
        guard geteuid() == 0 else { throw SetupError("run parley cluster install as root") }
        // The node's user must be able to read what is installed.
        umask(0o022)
        let present = try nodeVariables()
        let isInstalled =
            try NodeSettings.clusterKey(in: present) == NodeSettings.clusterKey(in: bundle.settings)
        try checkMachine(present, isInstalled: isInstalled)
        if !isInstalled || !hasUnit { try installPrograms() }
        try SetupFiles.makeDirectory(Self.tlsDirectory, mode: 0o755)
        try SetupFiles.lock("\(Self.tlsDirectory)/.lock", against: "parley cluster install")
        let changes = try wantedSettings(present).filter {
            $0.key == "CLUSTER_KEY" ? !isInstalled : present[$0.key] != $0.value
        }
        let takesSettings = !isInstalled || options.updatesSettings
        var wasReady = false
        if options.updatesSettings, !changes.isEmpty, hasSystemd {
            wasReady = isInstalled && (try? probe().readinessProblem() == nil) == true
            // If this run is interrupted, no node must be left running with the former settings.
            guard try Subprocess.run("systemctl", "stop", unit) else {
                throw SetupError("\(unit) cannot be stopped")
            }
        }
        let identity = try installCertificate(keepsNewer: !takesSettings)
        // The settings come last, because their key marks the installation as complete.
        if takesSettings, !changes.isEmpty { try install(changes) }
        let effective = try nodeVariables()
        for (name, value) in changes.sorted(by: <)
        where name != "CLUSTER_KEY" && effective[name] != value {
            Output.line(
                "The settings in /etc/parley are kept, although the bundle has \(name)=\(value); "
                    + "--update-settings takes it")
        }
        try start()
        try verify(identity, mustBeReady: wasReady)
    }

    /// Only the server can tell whether names stand for IPv6 addresses. It looks up all members,
    /// because /etc/hosts often maps its own name to 127.0.1.1.
    private func wantedSettings(_ present: [String: String]) throws -> [String: String] {
        let usesIPv6 = try NodeSettings.peers(in: bundle.settings).contains { peer in
            !peer.isLoopback && peer.hasAddress { $1.ai_family == AF_INET6 }
        }
        let added = NodeBundle.ipv6Settings.filter { usesIPv6 && present[$0.key] == nil }
        var wanted = added.merging(bundle.settings) { $1 }
        // The operator's own rate limits stay, also with --update-settings.
        for name in ["RATE_LIMIT", "CALLER_RATE_LIMIT"] where present[name] != nil {
            wanted[name] = nil
        }
        // Otherwise the callers' limit follows from that of the connections.
        if let rate = present["RATE_LIMIT"], Int(rate) != 0 { wanted["CALLER_RATE_LIMIT"] = nil }
        return wanted
    }

    /// The variables that the unit reads from its two files.
    private func nodeVariables() throws -> [String: String] {
        var variables: [String: String] = [:]
        for path in [settingsFile, nodeFile] where SetupFiles.exists(path) {
            do { variables.merge(try EnvironmentFile(path: path).variables) { $1 } } catch {
                throw SetupError("\(path): \(error)")
            }
        }
        return variables
    }

    private func checkMachine(_ present: [String: String], isInstalled: Bool) throws {
        let used = Files.names(in: dataRoot).filter {
            $0 != "lost+found"
                && !Files.names(in: "\(dataRoot)/\($0)").allSatisfy { $0 == "lost+found" }
        }
        if !used.contains(bundle.node), let other = used.first(where: NodeBundle.isNodeName) {
            throw SetupError(
                "this bundle is for \(bundle.node), but this machine has the data of \(other)")
        }
        // Installing the programs generates a key, which may be replaced while it is unused. A data
        // directory does not record its key, so only the operator knows which cluster it is from.
        if !isInstalled, !present.isEmpty, !options.replacesKey {
            let signs = [
                "PEERS", "ALL_NODES", "PEER_NODES", "CONFIG_FILE", "DATA_DIR", "CLUSTER_KEY_FILE",
            ]
            let setting = signs.first { present[$0] != nil }.map { "its settings have \($0)" }
            if let reason = used.first.map({ "\(dataRoot)/\($0) has data" }) ?? setting {
                throw SetupError(
                    "this machine's key is not the bundle's, and \(reason). Nothing was changed. If the machine "
                        + "belongs to the bundle's cluster, as after reinstalling its system or renewing the keys, "
                        + "add --replace-key, which keeps the data")
            }
        }
        // A bundle from before a move must not replace the certificate for the new address.
        if used.contains(bundle.node), installedIdentity?.certificate.covers(bundle.host) != false {
            return
        }
        guard !options.checksAddress || bundle.host.isLocal else {
            throw SetupError(
                "this bundle is for \(bundle.host.text), which is not an address of this machine. "
                    + "If that address is forwarded here, add --skip-address-check")
        }
    }

    private var hasUnit: Bool {
        ["/etc", "/lib", "/usr/lib"].contains {
            SetupFiles.exists("\($0)/systemd/system/parley@.service")
        }
    }

    /// Runs the installer of the archive or wheel that this program is in. The service could not
    /// read its programs from a home directory.
    private func installPrograms() throws {
        let prefix = SetupFiles.parent(of: try Subprocess.programDirectory()) ?? ""
        let source = [prefix, "\(prefix)/share/parley-server"].first {
            SetupFiles.exists("\($0)/install.sh") && SetupFiles.exists("\($0)/parley@.service")
        }
        if let source {
            guard try Subprocess.run("/bin/sh", "\(source)/install.sh") else {
                throw SetupError("\(source)/install.sh has failed")
            }
            Output.line("Installed the programs in /usr/local/bin.")
        }
        guard hasUnit else {
            throw SetupError(
                "parley@.service is missing: run the parley of the Debian package, the archive or the wheel"
            )
        }
    }

    private var installedIdentity: ServerIdentity? {
        let tls = Self.tlsDirectory
        return try? ServerIdentity(
            key: PrivateKey(file: "\(tls)/node.key"), chain: Certificate.all(in: "\(tls)/node.crt"),
            from: tls)
    }

    /// Returns what the node should now present.
    private func installCertificate(keepsNewer: Bool) throws -> ServerIdentity {
        guard let group = getpwnam("parley")?.pointee.pw_gid else {
            throw SetupError("the user parley is missing: install Parley's programs again")
        }
        let tls = Self.tlsDirectory
        let identity = bundle.identity
        // The certificate of a new CA may have been issued before the present one.
        let isKnownCA = ["ca.crt", "ca.crt.old"].contains {
            Certificate.file("\(tls)/\($0)", has: bundle.authorities)
        }
        if keepsNewer, isKnownCA, let present = installedIdentity,
            present.certificate.isNewer(than: identity.certificate),
            !present.certificate.expires(withinDays: 0)
        {
            let kept = "\(tls)/node.crt is kept: it is newer than the bundle's certificate"
            if let problem = present.problem(for: [bundle.host], trusting: bundle.authorities) {
                throw SetupError(
                    "\(kept). But clients with the bundle's CA reject it: \(problem). "
                        + "If this is the current bundle, add --update-settings")
            }
            Output.line("\(kept).")
            return present
        }
        let authorities = bundle.authorities.map(\.pem).joined()
        for (name, new) in [("node.key", identity.key.pem), ("ca.crt", authorities)] {
            guard let old = try? Files.text(of: "\(tls)/\(name)"), old != new else { continue }
            try SetupFiles.write(old, to: "\(tls)/\(name).old")
        }
        try SetupFiles.write(identity.key.pem, to: "\(tls)/node.key", mode: 0o640, group: group)
        try SetupFiles.write(identity.chainPEM, to: "\(tls)/node.crt", mode: 0o644)
        try SetupFiles.write(authorities, to: "\(tls)/ca.crt", mode: 0o644)
        Output.line(
            "The certificate is valid until \(identity.expiryDate(trusting: bundle.authorities)).")
        return identity
    }

    private func install(_ settings: [String: String]) throws {
        if !SetupFiles.exists(settingsFile) { try SetupFiles.write("", to: settingsFile) }
        try edit(settingsFile, settings, addsMissing: true)
        // The node's own file overrides the other.
        if options.updatesSettings, SetupFiles.exists(nodeFile) {
            try edit(nodeFile, settings, addsMissing: false)
        }
    }

    /// Keeps the comments and the other settings, and saves a copy of the file.
    private func edit(_ file: String, _ settings: [String: String], addsMissing: Bool) throws {
        let text = try Files.text(of: file)
        var missing = addsMissing ? settings : [:]
        var lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).map {
            line in
            let name = SettingValue.trimmed(String(line.prefix { $0 != "=" }))
            missing[name] = nil
            return settings[name].map { "\(name)=\($0)" } ?? String(line)
        }
        if !missing.isEmpty {
            lines.append("# Added by parley cluster install.")
            lines += missing.map { "\($0)=\($1)" }.sorted() + [""]
        }
        try SetupFiles.write(text, to: file + ".old")
        try SetupFiles.write(lines.joined(separator: "\n"), to: file)
    }

    private func start() throws {
        guard hasSystemd else {
            throw SetupError(
                "the bundle is installed, but systemd is not running. Start parley-node as the user parley, with the "
                    + "variables of \(settingsFile), NODE_ID=\(bundle.node) and a DATA_DIR that this user owns"
            )
        }
        guard try Subprocess.run("systemctl", "enable", "--quiet", unit),
            try Subprocess.run("systemctl", "start", unit)
        else { throw SetupError("\(unit) has not started: journalctl -u \(unit) says why") }
    }

    private func probe() throws -> NodeProbe {
        let settings = try NodeSettings(
            arguments: ["--node-id", bundle.node], environment: nodeVariables())
        return NodeProbe(settings, host: bundle.host)
    }

    /// - Parameter mustBeReady: The node was restarted, and the next server's must wait for it.
    private func verify(_ identity: ServerIdentity, mustBeReady: Bool) throws {
        let probe = try probe()
        // A running node takes about two seconds to notice a new certificate.
        var problem = NodeProbe.wait(seconds: 15) {
            probe.handshakeProblem(expecting: identity.certificate)
        }
        if problem == nil, mustBeReady {
            problem = NodeProbe.wait(seconds: 60, for: probe.readinessProblem)
        }
        if let problem {
            throw SetupError(
                "\(unit) serves no clients at \(probe.endpoint) (\(problem)). journalctl -u \(unit) shows its log"
            )
        }
        if let reason = probe.readinessProblem() {
            Output.line("\(unit) is running, but not ready yet: \(reason)")
            Output.line("Once all bundles are installed, check the cluster with parley doctor.")
        } else {
            Output.line("\(unit) is running and ready.")
        }
        for warning in identity.warnings(for: bundle.host, trusting: bundle.authorities) {
            Output.error(warning)
        }
    }
}
