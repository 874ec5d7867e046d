import COpenSSL
import Glibc
import LiveLoop
import LiveServer
import Protocols

/// Connects to this machine's node as a client would. It sends no token.
struct NodeProbe {
    let endpoint: Endpoint

    /// Uses the address that clients know, unless that is forwarded to another one here.
    init(_ settings: NodeSettings, host: HostName) {
        let bound = settings.http ?? settings.tcp ?? host.endpoint(8000)
        let isWildcard = bound != bound.connectable
        endpoint = host.isLocal && isWildcard ? host.endpoint(bound.port) : bound.connectable
    }

    /// Polls until there is no problem. Returns the last one if the time runs out.
    static func wait(seconds: Int64, for problem: () -> String?) -> String? {
        let deadline = NodeClient.now + .seconds(seconds)
        while let found = problem() {
            guard NodeClient.now < deadline else { return found }
            usleep(200_000)
        }
        return nil
    }

    /// Why the node cannot serve requests; nil if it can.
    func readinessProblem() -> String? {
        let response = try? HTTPClient(endpoint).request("GET", "/ready", within: .seconds(2))
        return response?.status == .ok ? nil : response?.detail ?? "it does not answer"
    }

    /// Nil if the node completes a TLS handshake with this certificate.
    func handshakeProblem(expecting certificate: Certificate) -> String? {
        signal(SIGPIPE, SIG_IGN)
        var problem = "nothing listens there; check BIND and PORT"
        let succeeds = endpoint.hasAddress { socket, address in
            var limit = timeval(tv_sec: 2, tv_usec: 0)
            for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
                setsockopt(
                    socket, SOL_SOCKET, option, &limit, socklen_t(MemoryLayout<timeval>.size))
            }
            guard connect(socket, address.ai_addr, address.ai_addrlen) == 0 else { return false }
            problem = "it does not present the installed certificate; check TLS_CERT and TLS_KEY"
            let context = SSL_CTX_new(TLS_client_method())
            let session = SSL_new(context)
            defer {
                SSL_free(session)
                SSL_CTX_free(context)
            }
            guard SSL_set_fd(session, socket) == 1, SSL_connect(session) == 1,
                let served = SSL_get0_peer_certificate(session)
            else { return false }
            return X509_cmp(served, certificate.raw) == 0
        }
        return succeeds ? nil : problem
    }
}
