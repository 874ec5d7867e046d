import ProgramKit
import Protocols

/// `parley cluster init`, `install` and `renew`: sets up a cluster on servers.
enum SetupCommand {
    static let usage = """
        usage: parley cluster init HOST HOST HOST [options]
               parley cluster install BUNDLE [--update-settings] [--replace-key] [--skip-address-check]
               parley cluster renew [options]

        init       write a bundle for each server, and operator.env for you. The cluster requires
                   tokens and TLS. Run it again to add, replace or drop a host; the keys are kept.
                   Hosts are numbered from 1: 3=HOST sets a number, and - skips one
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
          --new-addresses  init: the cluster in DIR has moved to these hosts
          --new-ca         renew: change to the CA of --ca-cert, or else to a new private one
          --new-keys       renew: replace the cluster's key, the certificates' keys and a private CA,
                           as after a theft. All tokens end, except those of identity providers
          --update-settings
                           install: also take the bundle's addresses and other settings, and restart
                           the node if they differ
          --replace-key    install: the same, although this machine has another key. The data is kept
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
        let options = try SetupOptions(&arguments, isRenewal: isRenewal)
        let directory = try ClusterDirectory(options)
        let bundles = try directory.update()
        if bundles.count < 3 {
            Output.error("parley: with fewer than three servers, the cluster stops if one fails")
        }
        let expiry = bundles.map { $0.identity.expiryDate(trusting: $0.authorities) }.min() ?? ""
        let updates = directory.changesServers || options.hasNewAddresses
        let option = options.hasNewKeys ? "--replace-key " : updates ? "--update-settings " : ""
        let commands = bundles.map {
            "  ssh root@\($0.host.text) parley cluster install \(option)- <\(directory.file(of: $0).shellQuoted)"
        }
        Output.line(
            """
            The bundles are in \(options.path). Keep it safe: its keys give full access to the cluster.
            The certificates are valid until \(expiry); parley cluster renew issues new ones.

            Install each bundle on its server:
            \(commands.joined(separator: "\n"))

            Then check the cluster:
              . \("\(options.path)/operator.env".shellQuoted)
              parley doctor
            """)
        let warnings = bundles.flatMap {
            $0.identity.warnings(for: $0.host, trusting: $0.authorities)
        }
        for warning in Set(warnings).sorted() { Output.error(warning) }
    }

    private static func install(_ arguments: inout Arguments) throws {
        var file: String?
        var options = BundleInstaller.Options()
        while let argument = arguments.next() {
            switch argument {
            case "--skip-address-check": options.checksAddress = false
            case "--update-settings": options.updatesSettings = true
            case "--replace-key":
                options.replacesKey = true
                options.updatesSettings = true
            case _ where file == nil && (argument == "-" || !argument.hasPrefix("-")):
                file = argument
            default: throw UsageError.unknown(argument)
            }
        }
        guard let file else { throw UsageError("install expects a bundle, such as node1.bundle") }
        let bundle = try NodeBundle(
            parsing: Files.text(of: file), from: file == "-" ? "the input" : file)
        try BundleInstaller(bundle: bundle, options: options).run()
    }
}
