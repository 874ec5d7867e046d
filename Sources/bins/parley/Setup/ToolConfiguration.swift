import CBuild
import LiveCodecs
import ProgramKit

/// Writes the files with which the backup timer, Prometheus and nginx reach a cluster.
struct ToolConfiguration {
    /// The operator's directory.
    let path: String
    let bundles: [NodeBundle]

    private static let header =
        "# parley cluster init and renew replace this file, so edit a copy.\n"

    /// The file is never replaced, because it has the repository's password.
    func writeBackup() throws {
        guard !SetupFiles.exists("\(path)/backup.env") else { return }
        try SetupFiles.write(
            """
            # Secret. Copy it to /etc/parley on the server that runs parley-backup.timer.
            # The nodes' addresses, the CA and the key come from parley.env there.
            RESTIC_REPOSITORY=/var/backups/parley
            RESTIC_PASSWORD=\(hexString(randomBytes(32)))
            BACKUP_KEEP="--keep-within 30d"

            """, to: "\(path)/backup.env")
    }

    func writePrometheus() throws {
        let targets = bundles.map { "\"\($0.host.endpoint(8000))\"" }.joined(separator: ", ")
        let settings = """
            global:
              scrape_interval: 15s

            # Alerts notify nobody until you add an Alertmanager.
            rule_files: [alerts.yml]

            scrape_configs:
              - job_name: parley
                scheme: https
                tls_config:
                  ca_file: parley-ca.crt
                # parley access token --user prometheus --read 'node*:' --for 365d >parley.token
                authorization:
                  credentials_file: parley.token
                static_configs:
                  - targets: [\(targets)]

            """
        try write(
            ["prometheus.yml": settings, "alerts.yml": String(cString: template_alerts())],
            into: "prometheus")
    }

    /// - Parameter identity: What nginx presents to clients; nil if the operator must provide it.
    func writeNginx(serving hosts: [HostName], with identity: ServerIdentity?) throws {
        let shared = ([CertificateStore.sharedName] + hosts).first { name in
            !name.isAddress && bundles.allSatisfy { $0.identity.certificate.covers(name) }
        }
        guard let shared else {
            return Output.line(
                "The files for nginx are not written: they need a DNS name that all certificates have (--name)."
            )
        }
        let nginx = NginxConfiguration(nodes: bundles.map(\.host), names: hosts, nodeName: shared)
        try write(nginx.files, into: "nginx")
        guard let identity else { return }
        let key = "\(path)/nginx/parley.key"
        let chain = "\(path)/nginx/parley.crt"
        // The operator may have provided them.
        if (try? Certificate.all(in: chain))?.first?.subject != identity.certificate.subject {
            for file in [key, chain] { try SetupFiles.keepCopy(of: file) }
        }
        try SetupFiles.write(identity.key.pem, to: key)
        try SetupFiles.write(identity.chainPEM, to: chain, mode: 0o644)
    }

    private func write(_ files: [String: String], into name: String) throws {
        let directory = "\(path)/\(name)"
        try SetupFiles.makeDirectory(directory)
        for (file, text) in files {
            // The operator may keep files of their own under these names.
            if (try? Files.text(of: "\(directory)/\(file)"))?.hasPrefix(Self.header) == false {
                try SetupFiles.keepCopy(of: "\(directory)/\(file)")
            }
            try SetupFiles.write(Self.header + text, to: "\(directory)/\(file)")
        }
        try SetupFiles.write(
            bundles[0].authorities.map(\.pem).joined(), to: "\(directory)/parley-ca.crt",
            mode: 0o644)
    }
}
