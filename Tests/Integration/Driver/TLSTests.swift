import COpenSSL
import Glibc
import LiveCodecs
import LiveRoutes
import LiveServer
import Testing

@testable import IntegrationSupport

/// Runs a shell command and returns its combined standard output and standard error.
private func shell(_ script: String) throws -> String {
    try runToEnd("/bin/sh", ["-c", script], ["PATH": "/usr/bin:/bin"]).text
}

/// A new CA and a certificate for localhost, in a temporary directory.
struct TestCertificate {
    let directory = TemporaryDirectory()
    var authority: String { directory.path + "/ca.crt" }
    var certificate: String { directory.path + "/node.crt" }
    var key: String { directory.path + "/node.key" }

    init() throws { try renew() }

    func server() throws -> TLSContext {
        try TLSContext.server(certificate: contents(of: certificate), key: contents(of: key))
    }

    func renew() throws {
        let script = """
            set -e; cd \(directory.path)
            kind="-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
            openssl req -x509 $kind -days 9 -subj /CN=test -keyout ca.key -out ca.crt
            openssl req $kind -subj /CN=localhost -keyout new.key -out node.csr
            printf 'subjectAltName = DNS:localhost, IP:127.0.0.1' >names
            openssl x509 -req -in node.csr -CA ca.crt -CAkey ca.key -days 9 -extfile names -out new.crt
            mv new.key node.key; mv new.crt node.crt
            """
        let output = try shell(script + "\necho made")
        try #require(output.hasSuffix("made\n"), "\(output)")
    }
}

@Suite("TLS without a socket")
struct TLSTests {
    /// Exchanges bytes until neither side has more to send. Returns the plaintext that each side
    /// received.
    private func exchangeBytes(_ a: TLSSession, _ b: TLSSession) throws -> (a: [UInt8], b: [UInt8])
    {
        var received: (a: [UInt8], b: [UInt8]) = ([], [])
        while true {
            let (fromA, fromB) = (a.output, b.output)
            guard !fromA.isEmpty || !fromB.isEmpty else { return received }
            received.b += try fromA.withUnsafeBytes { try b.open($0) }
            received.a += try fromB.withUnsafeBytes { try a.open($0) }
        }
    }

    @Test("a stale error in the thread's OpenSSL error queue does not end a session")
    func staleError() throws {
        let files = try TestCertificate()
        let server = TLSSession(try files.server())
        let client = TLSSession(
            try TLSContext.client(trusting: files.authority), host: "127.0.0.1")
        _ = try exchangeBytes(client, server)
        var plain = Array("hello".utf8)
        client.seal(&plain)
        let record = client.output
        let idle = server.heldBytes
        #expect(EVP_MD_fetch(nil, "no such digest", nil) == nil && ERR_peek_error() != 0)
        #expect(try record.dropLast().withUnsafeBytes { try server.open($0) } == [])
        #expect(server.heldBytes > idle)
        #expect(try record.suffix(1).withUnsafeBytes { try server.open($0) } == Array("hello".utf8))
        #expect(server.heldBytes == idle)
    }

    @Test("data round-trips in both directions, and the peer sees the close")
    func bytes() throws {
        let files = try TestCertificate()
        let server = TLSSession(try files.server())
        let client = TLSSession(
            try TLSContext.client(trusting: files.authority), host: "127.0.0.1")
        var early = Array("hello".utf8)
        client.seal(&early)
        #expect(early.count == 5, "nothing is sealed before the handshake")
        _ = try exchangeBytes(client, server)
        client.seal(&early)
        var long = [UInt8](repeating: 9, count: 100_000)
        server.seal(&long)
        #expect(early.isEmpty && long.isEmpty)
        let received = try exchangeBytes(client, server)
        #expect(received.b == Array("hello".utf8))
        #expect(received.a == [UInt8](repeating: 9, count: 100_000))
        client.end()
        _ = try exchangeBytes(client, server)
        #expect(server.hasEnded && !client.hasEnded)
    }

    @Test("a client refuses a wrong host name and an untrusted CA")
    func refused() throws {
        let files = try TestCertificate()
        let other = try TestCertificate()
        for (authority, host) in [
            (files.authority, "parley.example"), (other.authority, "127.0.0.1"),
        ] {
            let server = TLSSession(try files.server())
            let client = TLSSession(try TLSContext.client(trusting: authority), host: host)
            #expect(throws: TLSError.self) { _ = try exchangeBytes(client, server) }
        }
        // This RSA key does not match the certificate, which has an elliptic-curve key.
        _ = try shell("openssl genrsa -out \(files.key) 2048")
        #expect(throws: TLSError.self) { _ = try files.server() }
    }

    @Test("the error for an unusable certificate or key names the setting and the remedy")
    func badFiles() throws {
        let files = try TestCertificate()
        func refusal(_ certificate: String, _ key: String) -> String {
            do throws(SettingError) {
                let variables = ["TLS_CERT": certificate, "TLS_KEY": key]
                _ = try NodeSettings(arguments: [], environment: variables).loadCertificate()
                return ""
            } catch { return error.description }
        }
        let (good, key) = (files.certificate, files.key)
        _ = try shell(
            """
            cd \(files.directory.path)
            openssl x509 -in node.crt -outform der -out der.crt
            openssl pkey -in node.key -outform der -out der.key
            openssl pkcs12 -export -in node.crt -inkey node.key -passout pass: -out both.p12
            openssl pkey -in node.key -aes256 -passout pass:secret -out locked.key
            openssl ec -in node.key -aes256 -passout pass:secret -out old.key
            openssl genrsa -out other.key 2048
            head -n 5 node.crt >cut.crt
            cat node.key ca.crt node.crt >all.pem
            printf '\\357\\273\\277' | cat - node.crt | sed 's/$/\\r/' >windows.crt
            iconv -t UTF-16 node.key >unicode.key
            """)
        let prefix = files.directory.path + "/"
        let cases = [
            (prefix + "der.crt", key, "TLS_CERT", "openssl x509 -inform DER"),
            (prefix + "both.p12", key, "TLS_CERT", "openssl pkcs12"),
            (prefix + "cut.crt", key, "TLS_CERT", "damaged"),
            (prefix + "none", key, "TLS_CERT", "No such file"),
            (key, good, "TLS_CERT", "exchanged"),
            (good, prefix + "der.key", "TLS_KEY", "openssl pkey -inform DER"),
            (good, prefix + "locked.key", "TLS_KEY", "has a passphrase"),
            (good, prefix + "old.key", "TLS_KEY", "has a passphrase"),
            (good, prefix + "other.key", "TLS_KEY", "not the key of the certificate"),
            (good, prefix + "unicode.key", "TLS_KEY", "save it as PEM in UTF-8"),
            (good, good, "TLS_KEY", "holds no key"),
        ]
        for (certificate, key, variable, reason) in cases {
            let line = refusal(certificate, key)
            #expect(line.hasPrefix("\(variable)=") && line.contains(reason), "\(line)")
            #expect(!line.contains("\n"))
        }
        #expect(refusal(prefix + "all.pem", prefix + "all.pem") == "", "the chain may come first")
        #expect(refusal(prefix + "windows.crt", key) == "")
    }
}

extension Live {
    @Suite("TLS clients")
    struct Encrypted {
        private func curl(_ arguments: String) throws -> String {
            try shell("curl --silent --show-error --max-time 10 " + arguments)
        }

        @Test("one port serves plain and TLS clients, and SIGHUP reloads the certificate")
        func onePort() throws {
            let files = try TestCertificate()
            let cluster = try Cluster(1, starts: false)
            let node = cluster.nodes[0]
            node.environment["TLS_CERT"] = files.certificate
            node.environment["TLS_KEY"] = files.key
            try node.start()
            try node.waitUntilReady()
            let address = "localhost:\(node.ports.http)/ready"
            #expect(try curl("http://" + address).contains("ready"))
            let trusting = "--cacert \(files.authority) https://\(address)"
            #expect(try curl(trusting).contains("ready"))
            #expect(try curl("https://" + address).contains("certificate"))
            node.process?.signal(SIGHUP)
            try node.waitForLog("certificate read again")
            try files.renew()
            try eventually("the new certificate is served") {
                (try? curl(trusting).contains("ready")) == true
            }
            // The node must refuse a key with a passphrase, because prompting for it would hang.
            let locked = files.key + ".locked"
            _ = try shell(
                "openssl pkey -in \(files.key) -aes256 -passout pass:a -out \(locked); mv \(locked) \(files.key)"
            )
            node.process?.signal(SIGHUP)
            try node.waitForLog("the old certificate stays: TLS_KEY=\(files.key): has a passphrase")
            #expect(try curl(trusting).contains("ready"))
            #expect(try node.terminate() == .exited(0))
            try node.start()
            #expect(
                try node.waitForExit() == .exited(2), "the node does not restart with that key")
        }
    }
}
