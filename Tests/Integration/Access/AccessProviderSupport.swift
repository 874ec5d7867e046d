import COpenSSL
import Foundation
import Glibc
import LiveLoop
import LiveRoutes
import LiveServer
import Protocols
import Synchronization
import Testing

@testable import IntegrationSupport

/// Unpadded base64url, as used in JWTs.
func base64URL(_ bytes: some Collection<UInt8>) -> String {
    Base64.encode(Array(bytes)).replacing("+", with: "-").replacing("/", with: "_")
        .replacing("=", with: "")
}

/// Runs a shell script in a directory, and fails the test if it fails.
func runScript(_ script: String, in directory: TemporaryDirectory) throws {
    let (end, output) = try runToEnd(
        "/bin/sh", ["-ec", "cd \(directory.path)\n\(script)"], ["PATH": "/usr/bin:/bin"])
    try #require(end == .exited(0), "\(output)")
}

extension TemporaryDirectory {
    /// Replaces a file atomically, like a mounted secret, and returns its path.
    @discardableResult
    func save(_ text: String, as name: String) throws -> String {
        try write(Array(text.utf8), to: "\(path)/\(name).new")
        try #require(rename("\(path)/\(name).new", "\(path)/\(name)") == 0)
        return "\(path)/\(name)"
    }
}

/// A key pair of an identity provider.
final class SigningKey: @unchecked Sendable {
    let id: String
    let algorithm: String
    /// The public key.
    let pem: String
    let jwk: String
    let certificate: String
    private let privateKey: OpaquePointer

    init(_ id: String, _ algorithm: String = "RS256") throws {
        let directory = TemporaryDirectory()
        let kinds = [
            "RS256": "rsa", "ES256": "ec -pkeyopt ec_paramgen_curve:P-256",
            "ES384": "ec -pkeyopt ec_paramgen_curve:P-384",
        ]
        try runScript(
            """
            openssl genpkey -algorithm \(kinds[algorithm] ?? "ed25519") -out key
            openssl pkey -pubout -in key -out pem
            openssl pkey -pubout -in key -outform DER -out der
            openssl req -x509 -key key -subj /CN=a -out certificate
            """, in: directory)
        self.id = id
        self.algorithm = algorithm
        pem = String(decoding: contents(of: directory.path + "/pem"), as: UTF8.self)
        certificate = String(decoding: contents(of: directory.path + "/certificate"), as: UTF8.self)
        // The DER ends with the key's numbers. For RSA, the last five bytes are the exponent.
        let der = contents(of: directory.path + "/der")
        let last = base64URL(der.suffix(32))
        let parameters =
            switch algorithm {
            case "RS256":
                #""kty":"RSA","e":"AQAB","n":"\#(base64URL(der.dropLast(5).suffix(256)))""#
            case "ES256":
                #""kty":"EC","crv":"P-256","y":"\#(last)","x":"\#(base64URL(der.suffix(64).prefix(32)))""#
            case "ES384":
                #""kty":"EC","crv":"P-384","y":"\#(base64URL(der.suffix(48)))","x":"\#(base64URL(der.suffix(96).prefix(48)))""#
            default: #""kty":"OKP","crv":"Ed25519","x":"\#(last)""#
            }
        jwk = #"{"kid":"\#(id)","use":"sig",\#(parameters)}"#
        let file = BIO_new_file(directory.path + "/key", "r")
        defer { BIO_free(file) }
        let key = PEM_read_bio_PrivateKey(file, nil, nil, nil)
        privateKey = try #require(key)
    }

    deinit { EVP_PKEY_free(privateKey) }

    /// Signs a token with these claims that is valid for ten minutes.
    func token(_ claims: String, keyID: String? = nil) -> String {
        let header = #"{"typ":"JWT","alg":"\#(algorithm)","kid":"\#(keyID ?? id)"}"#
        let payload = #"{\#(claims),"exp":\#(WallTime.now.milliseconds / 1_000 + 600)}"#
        let signed = "\(base64URL(header.utf8)).\(base64URL(payload.utf8))"
        let context = EVP_MD_CTX_new()
        defer { EVP_MD_CTX_free(context) }
        var signature = [UInt8](repeating: 0, count: 256)
        var count = signature.count
        EVP_DigestSignInit(
            context, nil,
            algorithm == "EdDSA" ? nil : algorithm == "ES384" ? EVP_sha384() : EVP_sha256(), nil,
            privateKey)
        EVP_DigestSign(context, &signature, &count, Array(signed.utf8), signed.utf8.count)
        let bytes = Array(signature[..<count])
        return "\(signed).\(base64URL(algorithm.hasPrefix("ES") ? rawSignature(bytes) : bytes))"
    }

    /// Converts a DER-encoded ECDSA signature to the JWS form: r and s, with equal lengths.
    private func rawSignature(_ der: [UInt8]) -> [UInt8] {
        var rest = der[2...]
        return (0..<2).flatMap { _ -> [UInt8] in
            let end = rest.startIndex + 2 + Int(rest[rest.startIndex + 1])
            let number = rest[(rest.startIndex + 2)..<end].drop { $0 == 0 }
            rest = rest[end...]
            return [UInt8](repeating: 0, count: (algorithm == "ES384" ? 48 : 32) - number.count)
                + number
        }
    }
}

func jwkSet(_ keys: SigningKey...) -> String {
    #"{"keys":[\#(keys.map(\.jwk).joined(separator: ","))]}"#
}

/// Serves a JWK set on the loopback interface. Call `stop` at the end.
final class MockProvider: @unchecked Sendable {
    struct State {
        var status = 200
        var body: String
        /// While true, requests are read but not answered.
        var isStalled = false
        /// The heads of all requests so far.
        var requests: [String] = []
    }

    let url: String
    let state: Mutex<State>
    private let listener: Int32
    private var thread: pthread_t?

    init(_ body: String) throws {
        let port = FreePorts.take(1)[0]
        url = "http://127.0.0.1:\(port)/keys?appid=parley"
        state = Mutex(State(body: body))
        listener = try FreePorts.listen(on: port)
        thread = startThread("mock-provider") { self.serve() }
    }

    var requests: [String] { state.withLock { $0.requests } }

    func publish(_ body: String, status: Int = 200) {
        state.withLock { ($0.body, $0.status) = (body, status) }
    }

    func stop() {
        state.withLock { $0.isStalled = false }
        shutdown(listener, Int32(SHUT_RDWR))
        if let thread { pthread_join(thread, nil) }
        close(listener)
    }

    private func serve() {
        while case let client = accept(listener, nil, nil), client >= 0 {
            defer { close(client) }
            _ = fcntl(client, F_SETFD, FD_CLOEXEC)
            var head: [UInt8] = []
            var byte: UInt8 = 0
            while head.suffix(4) != [13, 10, 13, 10], read(client, &byte, 1) == 1 {
                head.append(byte)
            }
            state.withLock { $0.requests.append(String(decoding: head, as: UTF8.self)) }
            while state.withLock({ $0.isStalled }) { usleep(5_000) }
            let answer = state.withLock {
                "HTTP/1.1 \($0.status) X\r\nConnection: close\r\n"
                    + "Content-Length: \($0.body.utf8.count)\r\n\r\n\($0.body)"
            }
            _ = send(client, answer, answer.utf8.count, Int32(MSG_NOSIGNAL))
        }
    }
}
