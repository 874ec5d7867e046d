import Console
import LiveNet

/// `parley cluster init`, `install` and `renew`: sets up a cluster on servers.
enum SetupCommand {
    static let usage = """
        usage: parley cluster init HOST HOST HOST [options]
               parley cluster install BUNDLE [--skip-address-check]
               parley cluster renew [options]

        init       write a bundle for each server, and operator.env for you. The cluster requires
                   tokens and TLS. Run it again to add or replace a host; the keys are kept
        install    as root on a server: install its bundle (- for standard input) and start the
                   node with systemd. If it is already installed, update only the certificate
        renew      put new certificates into the bundles, which you then install again

          --dir DIR        where the bundles and keys are kept (default parley-cluster)
          --name HOST      another name or address for all certificates, such as that of a load
                           balancer; may be repeated, and is remembered
          --days N         how long new certificates are valid (default \(CertificateAuthority.defaultDays))
          --ca-cert FILE   use your own CA instead of a new one: its certificate and those of its
                           issuers, in PEM
          --ca-key FILE    that CA's key, which is not copied. Without it, provide DIR/tls/node1.crt,
                           DIR/tls/node1.key and so on
          --skip-address-check
                           install although HOST is not an address of this machine, as behind NAT
        """

    /// Returns nil, and consumes nothing, for the other actions of `parley cluster`.
    static func run(_ arguments: inout Arguments) throws -> Int32? {
        guard let action = arguments.remaining.first, ["init", "install", "renew"].contains(action)
        else { return nil }
        _ = arguments.next()
        if action == "install" {
            try install(&arguments)
        } else {
            try writeBundles(&arguments, isRenewal: action == "renew")
        }
        return 0
    }

    private static func writeBundles(_ arguments: inout Arguments, isRenewal: Bool) throws {
        var directory = ClusterDirectory(isRenewal: isRenewal)
        while let argument = arguments.next() {
            switch argument {
            case "--dir": directory.path = try path(&arguments, of: argument)
            case "--name":
                directory.names += try arguments.list(of: argument).map { try HostName($0) }
            case "--days": directory.days = try arguments.number(of: argument, in: 1...36_500)
            case "--ca-cert": directory.authorityFile = try path(&arguments, of: argument)
            case "--ca-key": directory.authorityKeyFile = try path(&arguments, of: argument)
            case _ where isRenewal || argument.hasPrefix("-"): throw UsageError.unknown(argument)
            default:
                var list = Arguments([argument])
                directory.hosts += try list.list(of: "HOST").map { try HostName($0) }
            }
        }
        let bundles = try directory.update()
        if bundles.count < 3 {
            Output.error("parley: with fewer than three servers, the cluster stops if one fails")
        }
        let expiry = bundles.map(\.identity.certificate.expiryDate).min() ?? ""
        let commands = bundles.map {
            "  ssh root@\($0.host.text) parley cluster install - <\(directory.file(of: $0).shellQuoted)"
        }
        Output.line(
            """
            The bundles are in \(directory.path). Keep it safe: its keys give full access to the cluster.
            The certificates are valid until \(expiry); parley cluster renew issues new ones.

            Install each bundle on its server:
            \(commands.joined(separator: "\n"))

            Then check the cluster:
              . \("\(directory.path)/operator.env".shellQuoted)
              parley doctor
            """)
    }

    private static func install(_ arguments: inout Arguments) throws {
        var file: String?
        var checksAddress = true
        while let argument = arguments.next() {
            if argument == "--skip-address-check" {
                checksAddress = false
            } else if file == nil, argument == "-" || !argument.hasPrefix("-") {
                file = argument
            } else {
                throw UsageError.unknown(argument)
            }
        }
        guard let file else { throw UsageError("install expects a bundle, such as node1.bundle") }
        let bundle = try NodeBundle(
            parsing: Files.text(of: file), from: file == "-" ? "the input" : file)
        try BundleInstaller(bundle: bundle, checksAddress: checksAddress).run()
    }

    private static func path(_ arguments: inout Arguments, of option: String) throws -> String {
        let path = SettingValue.path(try arguments.value(of: option))
        guard !path.isEmpty else { throw UsageError("\(option) is empty") }
        return path
    }
}
