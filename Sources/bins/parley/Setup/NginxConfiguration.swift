import CBuild

/// The files with which nginx serves a cluster from `parley cluster init`. What does not depend on the
/// cluster is in `parley.routes` and `parley.tls`, which deployment/nginx also uses.
struct NginxConfiguration {
    let nodes: [HostName]
    /// What clients call nginx.
    let names: [HostName]
    /// A DNS name that the certificates of all nodes have.
    let nodeName: HostName

    /// By name, for /etc/nginx/conf.d.
    var files: [String: String] {
        [
            "parley.conf": main, "parley-tls.server": tls,
            "parley.routes": String(cString: template_nginx_routes()),
            "parley.tls": String(cString: template_nginx_tls()),
        ]
    }

    private var main: String {
        """
        # One address for the whole cluster: nginx sends each request to a node that is ready.
        # Put all files of this directory into /etc/nginx/conf.d.

        # Each node is listed twice. A node that fails is skipped for ten seconds. If that leaves none, as during a leader
        # election, the backup entries make all of them eligible again immediately.
        \(upstream("parley_chat", port: 8080))

        \(upstream("parley_http", port: 8000, adding: ["keepalive 16;"]))

        # Omits the query string, which may contain a token. The error log includes it, but such tokens expire within an hour.
        log_format parley '$remote_addr [$time_local] "$request_method $uri" $status $body_bytes_sent';

        server {
            access_log /var/log/nginx/access.log parley;
            \(listen("80"))
            \(names.map { "server_name \(Self.pattern(of: $0));" }.joined(separator: "\n    "))
            set $parley_scheme https;
            include conf.d/parley-tls.server;
            include conf.d/parley.routes;
        }

        """
    }

    private var tls: String {
        """
        \(listen("443 ssl"))
        ssl_certificate conf.d/parley.crt;
        ssl_certificate_key conf.d/parley.key;
        include conf.d/parley.tls;

        # The connections to the nodes.
        proxy_ssl_protocols TLSv1.3;
        proxy_ssl_verify on;
        proxy_ssl_verify_depth 5;
        proxy_ssl_trusted_certificate conf.d/parley-ca.crt;
        proxy_ssl_name \(nodeName.text);

        """
    }

    private func upstream(_ name: String, port: UInt16, adding more: [String] = []) -> String {
        // The zone also holds a TLS session for each address.
        var lines = ["zone \(name) \(64 + 32 * nodes.count)k;"]
        for options in ["max_fails=1 fail_timeout=10s", "backup max_fails=0"] {
            lines += nodes.map { "server \($0.endpoint(port)) \(options);" }
        }
        return "upstream \(name) {\n" + (lines + more).map { "    \($0)\n" }.joined() + "}"
    }

    /// nginx does not start with an IPv6 address on a machine without IPv6.
    private func listen(_ port: String) -> String {
        let usesIPv6 = (nodes + names).contains { $0.text.contains(":") }
        return "listen \(port);" + (usesIPv6 ? " listen [::]:\(port);" : "")
    }

    /// Matches the host as the header `Host` has it.
    ///
    /// A long name does not fit the default `server_names_hash_bucket_size`, which only nginx.conf may
    /// set. It becomes a regular expression, although those rank below another site's wildcard.
    private static func pattern(of host: HostName) -> String {
        if host.text.contains(":") { return "[\(host.text)]" }
        return host.text.count <= 46 ? host.text : "~^\(host.text.replacing(".", with: "\\."))$"
    }
}
