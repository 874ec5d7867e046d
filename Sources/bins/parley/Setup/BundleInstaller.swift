import Console
import Glibc
import LiveNet

/// Installs a bundle on this machine and starts its node. It never writes to a data directory.
struct BundleInstaller {
    static let tlsDirectory = "/etc/parley/tls"

    let bundle: NodeBundle
    let checksAddress: Bool

    private let settingsFile = "/etc/parley/parley.env"
    private let dataRoot = "/var/lib/parley"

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
        try installCertificate(keepsNewer: isInstalled)
        // The settings come last, because their key marks the installation as complete.
        if !isInstalled { try installSettings(keepsCopy: !present.isEmpty) }
        let effective = try nodeVariables()
        for (name, value) in bundle.settings.sorted(by: <)
        where name != "CLUSTER_KEY" && effective[name] != value {
            Output.line(
                "The settings in /etc/parley are kept, although the bundle has \(name)=\(value)")
        }
        try start()
    }

    /// The variables that the unit reads from its two files.
    private func nodeVariables() throws -> [String: String] {
        var variables: [String: String] = [:]
        for path in [settingsFile, "/etc/parley/\(bundle.node).env"] where SetupFiles.exists(path) {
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
        // Installing the programs generates a key. Only that one may be replaced, while it is unused.
        if !isInstalled, !present.isEmpty {
            let signs = [
                "PEERS", "ALL_NODES", "PEER_NODES", "CONFIG_FILE", "DATA_DIR", "CLUSTER_KEY_FILE",
            ]
            let setting = signs.first { present[$0] != nil }.map { "its settings have \($0)" }
            if let reason = used.first.map({ "\(dataRoot)/\($0) has data" }) ?? setting {
                throw SetupError(
                    "this machine has the key of another cluster, and \(reason). Nothing was changed. To reuse the "
                        + "machine, stop its node and move /etc/parley/*.env and \(dataRoot)/* away"
                )
            }
        }
        guard !used.contains(bundle.node) else { return }
        if let other = used.first(where: NodeBundle.isNodeName) {
            throw SetupError(
                "this bundle is for \(bundle.node), but this machine has the data of \(other)")
        }
        guard !checksAddress || bundle.host.isLocal else {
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

    private func installCertificate(keepsNewer: Bool) throws {
        guard let group = getpwnam("parley")?.pointee.pw_gid else {
            throw SetupError("the user parley is missing: install Parley's programs again")
        }
        let (tls, identity) = (Self.tlsDirectory, bundle.identity)
        if keepsNewer, let present = try? Certificate.all(in: "\(tls)/node.crt").first,
            present.isNewer(than: identity.certificate), !present.expires(withinDays: 0),
            (try? present.matches(PrivateKey(file: "\(tls)/node.key"))) == true
        {
            return Output.line(
                "\(tls)/node.crt is kept: it is newer than the bundle's certificate.")
        }
        if let old = try? Files.text(of: "\(tls)/node.key"), old != identity.key.pem {
            try SetupFiles.write(old, to: "\(tls)/node.key.old")
        }
        try SetupFiles.write(
            bundle.authorities.map(\.pem).joined(), to: "\(tls)/ca.crt", mode: 0o644)
        try SetupFiles.write(identity.key.pem, to: "\(tls)/node.key", mode: 0o640, group: group)
        try SetupFiles.write(identity.chainPEM, to: "\(tls)/node.crt", mode: 0o644)
        Output.line("The certificate is valid until \(identity.certificate.expiryDate).")
    }

    /// Keeps the comments, and the settings that the bundle does not have. If the file was moved away,
    /// the new one gets the limits that the other servers have from their installers.
    private func installSettings(keepsCopy: Bool) throws {
        let text =
            SetupFiles.exists(settingsFile)
            ? try Files.text(of: settingsFile) : "HISTORY_COUNT=0\nHISTORY_BYTES=0\nROOM_LIMIT=0\n"
        if keepsCopy { try SetupFiles.write(text, to: settingsFile + ".old") }
        var remaining = bundle.settings
        var lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).map {
            line in
            let name = SettingValue.trimmed(String(line.prefix { $0 != "=" }))
            remaining[name] = nil
            return bundle.settings[name].map { "\(name)=\($0)" } ?? String(line)
        }
        lines += ["# Added by parley cluster install."] + remaining.map { "\($0)=\($1)" }.sorted()
        try SetupFiles.write(lines.joined(separator: "\n") + "\n", to: settingsFile)
    }

    private func start() throws {
        let unit = "parley@\(bundle.node)"
        guard SetupFiles.exists("/run/systemd/system") else {
            throw SetupError(
                "the bundle is installed, but systemd is not running. Start parley-node as the user parley, with the "
                    + "variables of \(settingsFile), NODE_ID=\(bundle.node) and a DATA_DIR that this user owns"
            )
        }
        guard try Subprocess.run("systemctl", "enable", "--quiet", unit),
            try Subprocess.run("systemctl", "start", unit)
        else { throw SetupError("\(unit) has not started: journalctl -u \(unit) says why") }
        Output.line("\(unit) is running. A new cluster is ready once all its nodes are.")
    }
}
