import ParleyKernel
import COpenSSL
import Glibc

/// An error in the TLS configuration or on a TLS connection.
public struct TLSError: Error, Equatable, CustomStringConvertible {
    /// What an error refers to.
    public enum Part: Sendable {
        /// The server's certificate.
        case certificate
        /// The certificate's private key.
        case key
        /// The connection, or the certificate authorities that a client trusts.
        case connection
    }

    public let part: Part
    /// The message, with OpenSSL's reason if there is one.
    public let description: String

    init(_ message: String) {
        var text = [CChar](repeating: 0, count: 256)
        let code = ERR_get_error()
        ERR_error_string_n(code, &text, text.count)
        ERR_clear_error()
        description = code == 0 ? message : "\(message): \(String(nulTerminated: text))"
        part = .connection
    }

    fileprivate init(_ part: Part, _ message: String) {
        ERR_clear_error()
        self.part = part
        description = message
    }
}

/// The configuration that connections share: a server's certificate, or the certificate authorities
/// that a client trusts.
public final class TLSContext {
    fileprivate let raw: OpaquePointer
    fileprivate let isServer: Bool

    private init(isServer: Bool) {
        self.isServer = isServer
        guard let raw = SSL_CTX_new(isServer ? TLS_server_method() : TLS_client_method()),
            parley_tls13_only(raw) == 1
        else { preconditionFailure("libssl does not support TLS 1.3") }
        self.raw = raw
        parley_release_buffers(raw)
        if !isServer { SSL_CTX_set_verify(raw, SSL_VERIFY_PEER, nil) }
    }

    deinit { SSL_CTX_free(raw) }

    /// That of a server's certificate, together with the intermediate ones that it presents.
    package var expiry: CertificateExpiry? {
        guard let own = SSL_CTX_get0_certificate(raw) else { return nil }
        var expiry = CertificateExpiry(of: own)
        var index = Int32(0)
        while let issuer = parley_chain_certificate(raw, index) {
            expiry.include(issuer: CertificateExpiry(of: issuer))
            index += 1
        }
        return expiry
    }

    /// The file with the system's CA certificates; nil if there is none, or SSL_CERT_FILE names one.
    /// A statically linked OpenSSL knows only the place of the system on which it was built.
    package static var systemAuthorities: String? {
        guard getenv("SSL_CERT_FILE") == nil else { return nil }
        return [
            "/etc/ssl/certs/ca-certificates.crt",  // Debian, Ubuntu, Arch
            "/etc/pki/tls/certs/ca-bundle.crt",  // Red Hat
            "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora
            "/etc/ssl/ca-bundle.pem",  // SUSE
            "/etc/ssl/cert.pem",
        ].first { access($0, R_OK) == 0 }
    }

    /// Creates a server context from the content of two PEM files. `certificate` may also hold
    /// intermediate certificates, in any order. A key with a passphrase is rejected.
    public static func server(
        certificate: [UInt8], key: [UInt8]
    ) throws(TLSError) -> TLSContext {
        ERR_clear_error()
        defer { ERR_clear_error() }
        let context = TLSContext(isServer: true)
        let certificates = try PEMFile(certificate, .certificate).certificates()
        defer { for one in certificates { X509_free(one) } }
        let key = try PEMFile(key, .key).key()
        defer { EVP_PKEY_free(key) }
        guard let leaf = certificates.first(where: { X509_check_private_key($0, key) == 1 }) else {
            throw TLSError(.key, "is not the key of the certificate")
        }
        ERR_clear_error()
        guard SSL_CTX_use_certificate(context.raw, leaf) == 1,
            SSL_CTX_use_PrivateKey(context.raw, key) == 1
        else {
            throw TLSError(.certificate, TLSError("cannot be used").description)
        }
        for other in certificates where other != leaf {
            let pointer = UnsafeMutableRawPointer(other)
            guard SSL_CTX_ctrl(context.raw, SSL_CTRL_CHAIN_CERT, 1, pointer) == 1 else {
                throw TLSError(
                    .certificate,
                    TLSError("has an intermediate certificate that cannot be used").description)
            }
        }
        return context
    }

    /// Creates a client context that trusts the authorities in the content of a PEM file.
    public static func client(authorities: [UInt8]) throws(TLSError) -> TLSContext {
        ERR_clear_error()
        defer { ERR_clear_error() }
        let context = TLSContext(isServer: false)
        let certificates = try PEMFile(authorities, .connection).certificates()
        defer { for one in certificates { X509_free(one) } }
        let store = SSL_CTX_get_cert_store(context.raw)
        guard certificates.allSatisfy({ X509_STORE_add_cert(store, $0) == 1 }) else {
            throw TLSError("has a certificate that cannot be used")
        }
        return context
    }

    /// Creates a client context that trusts the authorities in a file, or the system's if it is
    /// nil.
    public static func client(trusting file: String?) throws(TLSError) -> TLSContext {
        ERR_clear_error()
        defer { ERR_clear_error() }
        let context = TLSContext(isServer: false)
        if let file {
            guard SSL_CTX_load_verify_locations(context.raw, file, nil) == 1 else {
                throw TLSError("cannot read the CA certificates in \(file)")
            }
        } else {
            context.addSystemAuthorities()
        }
        return context
    }

    /// Creates a client context that accepts no certificate.
    package static func distrustingAll() -> TLSContext { TLSContext(isServer: false) }

    package func addSystemAuthorities() {
        SSL_CTX_set_default_verify_paths(raw)
        if let file = Self.systemAuthorities { SSL_CTX_load_verify_locations(raw, file, nil) }
        ERR_clear_error()
    }

    /// Makes a client reject what Python 3.13 does: violations of RFC 5280, and weak keys. Like a
    /// browser, it also ignores a host name in the subject.
    package func verifyStrictly(at time: WallTime) {
        let parameters = SSL_CTX_get0_param(raw)
        X509_VERIFY_PARAM_set_time(parameters, Int(time.milliseconds / 1_000))
        X509_VERIFY_PARAM_set_flags(parameters, UInt(X509_V_FLAG_X509_STRICT))
        X509_VERIFY_PARAM_set_hostflags(parameters, UInt32(X509_CHECK_FLAG_NEVER_CHECK_SUBJECT))
        SSL_CTX_set_security_level(raw, 2)
    }
}

/// Lets OpenSSL read the bytes in place.
package func withBIO<Value>(_ bytes: [UInt8], _ body: (OpaquePointer?) -> Value) -> Value {
    bytes.withUnsafeBytes {
        let source = BIO_new_mem_buf($0.baseAddress, Int32($0.count))
        defer { BIO_free(source) }
        return body(source)
    }
}

/// A certificate or key file in PEM (RFC 7468). For other formats, the error gives the command that
/// converts them.
private struct PEMFile {
    private let bytes: [UInt8]
    private let part: TLSError.Part

    /// Supplies no passphrase. By default OpenSSL would prompt on the terminal, and the node would
    /// hang.
    private static let noPassphrase:
        @convention(c) (UnsafeMutablePointer<CChar>?, Int32, Int32, UnsafeMutableRawPointer?)
            -> Int32 = { _, _, _, _ in -1 }

    init(_ content: [UInt8], _ part: TLSError.Part) throws(TLSError) {
        self.part = part
        bytes = content
        guard content.first == 0x30, !has("-----BEGIN") else {
            do { _ = try PEMBlock.all(in: content) } catch { throw TLSError(part, error.rawValue) }
            return
        }
        // DER starts with a sequence; in PKCS #12, its first element is the version, 3.
        if content.dropFirst(4).starts(with: [2, 1, 3]) {
            throw TLSError(
                part,
                "is a PKCS #12 file: convert it to PEM with openssl pkcs12 -in FILE -nodes -out NEW.pem"
            )
        }
        let command = part == .key ? "pkey" : "x509"
        throw TLSError(
            part,
            "is in DER form: convert it to PEM with openssl \(command) -inform DER -in FILE -out NEW.pem"
        )
    }

    /// All certificates, at least one; the caller frees them.
    func certificates() throws(TLSError) -> [OpaquePointer] {
        var all: [OpaquePointer] = []
        let reachedEnd = withBIO(bytes) { source in
            while let one = PEM_read_bio_X509_AUX(source, nil, Self.noPassphrase, nil) {
                all.append(one)
            }
            return ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE
        }
        if reachedEnd, !all.isEmpty { return all }
        for one in all { X509_free(one) }
        if has("BEGIN CERTIFICATE-----") || has("BEGIN TRUSTED") {
            throw TLSError(part, "is damaged: certificate \(all.count + 1) in it cannot be read")
        }
        throw TLSError(
            part,
            has("CERTIFICATE REQUEST")
                ? "is a request for a certificate: use the certificate that the authority issued for it"
                : has("PRIVATE KEY")
                    ? "holds a key and no certificate"
                        + (part == .certificate ? ": are TLS_CERT and TLS_KEY exchanged?" : "")
                    : "holds no certificate in PEM, which begins with -----BEGIN CERTIFICATE-----")
    }

    /// The key; the caller frees it.
    func key() throws(TLSError) -> OpaquePointer {
        if let key = withBIO(bytes, { PEM_read_bio_PrivateKey($0, nil, Self.noPassphrase, nil) }) {
            return key
        }
        throw TLSError(
            part,
            has("ENCRYPTED")
                ? "has a passphrase, and a node cannot ask for it: remove it with"
                    + " openssl pkey -in FILE -out NEW.pem"
                : has("PRIVATE KEY")
                    ? "is damaged: the key in it cannot be read"
                    : "holds no key in PEM, which begins with -----BEGIN PRIVATE KEY-----")
    }

    private func has(_ text: String) -> Bool {
        String(decoding: bytes, as: UTF8.self).contains(text)
    }
}

/// The TLS 1.3 (RFC 8446) state of one connection. It does no I/O: the caller moves the bytes.
///
/// ```
/// socket ──received──► open ──► plain bytes
/// plain bytes ──► seal ──► output ──► socket
/// ```
///
/// OpenSSL keeps one error queue per thread, and `SSL_get_error` reports a failure if anything is in it
/// (SSL_get_error(3)). So the queue is cleared before each call whose result is examined, and after each
/// call that failed.
public final class TLSSession {
    private let session: OpaquePointer
    private var incoming: OpaquePointer
    private var outgoing: OpaquePointer
    /// True once the peer has sent close_notify.
    public private(set) var hasEnded = false
    private var hasSentCloseNotify = false
    /// True after a fatal error. OpenSSL forbids further I/O on the session, `SSL_shutdown` included.
    public private(set) var hasFailed = false
    /// The bytes received before the handshake was complete.
    private var handshakeBytes = 0

    /// Starts a session. A client passes the host name or address that the server's certificate
    /// must contain.
    public init(_ context: TLSContext, host: String? = nil) {
        session = SSL_new(context.raw)
        incoming = BIO_new(BIO_s_mem())
        outgoing = BIO_new(BIO_s_mem())
        SSL_set_bio(session, incoming, outgoing)
        if context.isServer {
            SSL_set_accept_state(session)
        } else {
            SSL_set_connect_state(session)
            let parameters = SSL_get0_param(session)
            if let host, X509_VERIFY_PARAM_set1_ip_asc(parameters, host) != 1 {
                X509_VERIFY_PARAM_set1_host(parameters, host, 0)
                _ = parley_name_server(session, host)
            }
            ERR_clear_error()
            SSL_do_handshake(session)
            ERR_clear_error()
        }
    }

    deinit { SSL_free(session) }

    /// True if this first byte of a connection starts a TLS handshake.
    public static func isHandshakeStart(_ byte: UInt8) -> Bool { byte == 0x16 }

    /// Processes received bytes and returns the plaintext.
    public func open(_ bytes: UnsafeRawBufferPointer) throws(TLSError) -> [UInt8] {
        ERR_clear_error()
        guard !hasFailed,
            bytes.isEmpty || BIO_write(incoming, bytes.baseAddress, Int32(bytes.count)) > 0
        else { throw TLSError("TLS failed") }
        if SSL_is_init_finished(session) != 1 { handshakeBytes += bytes.count }
        var plain: [UInt8] = []
        var part = [UInt8](repeating: 0, count: 16 << 10)
        while true {
            let count = SSL_read(session, &part, Int32(part.count))
            guard count <= 0 else {
                plain += part[..<Int(count)]
                continue
            }
            switch SSL_get_error(session, count) {
            case SSL_ERROR_WANT_READ, SSL_ERROR_WANT_WRITE:
                if bytes.count > Self.maxIdleBufferBytes, BIO_ctrl_pending(incoming) == 0,
                    let new = BIO_new(BIO_s_mem())
                {
                    SSL_set0_rbio(session, new)
                    incoming = new
                }
                return plain
            case SSL_ERROR_ZERO_RETURN:
                hasEnded = true
                return plain
            default:
                hasFailed = true
                let result = SSL_get_verify_result(session)
                let cause = String(cString: X509_verify_cert_error_string(result))
                throw TLSError(result == X509_V_OK ? "TLS failed" : "TLS failed (\(cause))")
            }
        }
    }

    /// Encrypts and removes the plaintext in the buffer. Does nothing until the handshake is
    /// complete.
    public func seal(_ plain: inout [UInt8]) {
        guard !hasFailed, SSL_is_init_finished(session) == 1, !plain.isEmpty else { return }
        if SSL_write(session, plain, Int32(plain.count)) <= 0 {
            hasFailed = true
            ERR_clear_error()
        }
        plain.removeAll(keepingCapacity: plain.capacity <= Self.maxIdleBufferBytes)
    }

    /// Sends close_notify, which tells the peer that no more data will follow.
    public func end() {
        guard !hasSentCloseNotify, !hasFailed, SSL_is_init_finished(session) == 1 else { return }
        hasSentCloseNotify = true
        if SSL_shutdown(session) < 0 { ERR_clear_error() }
    }

    /// An estimate of the memory that OpenSSL holds for the session, in bytes.
    public var heldBytes: Int {
        guard SSL_is_init_finished(session) == 1 else { return (64 << 10) + handshakeBytes }
        // In the state "RB" (read body), a buffer holds an incomplete record (SSL_rstate_string(3)).
        let isInRecord = SSL_rstate_string(session)[1] == UInt8(ascii: "B")
        return isInRecord ? 36 << 10 : 16 << 10
    }

    /// Returns and removes the bytes that must be sent now.
    public var output: [UInt8] {
        let count = BIO_ctrl_pending(outgoing)
        let output = [UInt8](unsafeUninitializedCapacity: count) { bytes, filled in
            filled = count == 0 ? 0 : Int(BIO_read(outgoing, bytes.baseAddress, Int32(count)))
        }
        // A memory BIO never shrinks by itself.
        if count > Self.maxIdleBufferBytes, SSL_is_init_finished(session) == 1,
            let new = BIO_new(BIO_s_mem())
        {
            SSL_set0_wbio(session, new)
            outgoing = new
        }
        return output
    }

    /// The maximum buffer size that an idle session retains, because thousands of clients may be
    /// idle.
    private static let maxIdleBufferBytes = 4 << 10
}
