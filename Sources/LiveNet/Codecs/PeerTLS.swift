import ParleyKernel
import COpenSSL

/// One end of TLS 1.3 (RFC 8446) between two members, with a pre-shared key instead of certificates.
///
/// ## Overview
/// The key exchange is ephemeral (`psk_dhe_ke`), so recorded traffic stays secret even if the key becomes
/// known later. There are no tickets, and only one cipher suite.
///
/// ## Function
/// It does no I/O. OpenSSL reads received bytes in place and appends records to the caller's
/// buffer; memory BIOs, as in `TLSSession`, would add a copy in each direction. The overhead of a
/// record outweighs a short message, so `write` buffers messages until a record is full, and
/// `flush` seals the rest.
final class PeerTLS {
    /// The maximum plaintext length of a record (RFC 8446 section 5.1).
    static let recordLength = 16 << 10
    /// The number of records between key updates. AES-GCM is safe for 2^24.5 (RFC 8446 section
    /// 5.5), and OpenSSL does not count them.
    private static let recordsPerKey = 1 << 23

    /// The buffers that OpenSSL reads from and writes to during a call.
    private struct Buffers {
        var incoming = UnsafeRawBufferPointer(start: nil, count: 0)
        var outgoing: UnsafeMutablePointer<[UInt8]>?
    }

    private let session: OpaquePointer
    /// The pre-shared key, in the form that the callbacks return.
    private let secret: OpaquePointer
    private let buffers: UnsafeMutablePointer<Buffers>
    /// Plaintext for the next record.
    private var writeBuffer: [UInt8] = []
    /// How many more records the current key may seal.
    private var recordsLeft: Int
    private let recordsPerKey: Int

    /// Both ends need the same key, which must never have been used. The client sends first.
    init(isClient: Bool, key: [UInt8], recordsPerKey: Int = recordsPerKey) {
        guard let session = SSL_new(Self.context), let secret = SSL_SESSION_new(),
            let socket = BIO_new(Self.socket)
        else { preconditionFailure("out of memory") }
        // The suite's number is in RFC 8446 section B.4.
        let isKeySet =
            SSL_SESSION_set1_master_key(secret, key, key.count) == 1
            && SSL_SESSION_set_cipher(secret, SSL_CIPHER_find(session, [0x13, 0x02])) == 1
            && SSL_SESSION_set_protocol_version(secret, TLS1_3_VERSION) == 1
        precondition(isKeySet, "libssl rejected the pre-shared key")
        self.session = session
        self.secret = secret
        self.recordsPerKey = recordsPerKey
        recordsLeft = recordsPerKey
        buffers = .allocate(capacity: 1)
        buffers.initialize(to: Buffers())
        BIO_set_data(socket, buffers)
        BIO_set_init(socket, 1)
        SSL_set_bio(session, socket, socket)
        SSL_set_ex_data(session, 0, UnsafeMutableRawPointer(secret))
        if isClient { SSL_set_connect_state(session) } else { SSL_set_accept_state(session) }
    }

    deinit {
        SSL_free(session)
        SSL_SESSION_free(secret)
        buffers.deallocate()
    }

    /// Advances the handshake, consuming `bytes`. Returns true when it is complete, false if it
    /// needs more input, and nil if it failed, which means that the peer has a different key.
    func handshake(_ bytes: inout UnsafeRawBufferPointer, into out: inout [UInt8]) -> Bool? {
        let status = call(&bytes, &out) { SSL_do_handshake(session) }
        guard status == 1 else { return wantsRead(status) ? false : nil }
        // Without this check, a server could ignore the key and present any certificate.
        return SSL_session_reused(session) == 1 ? true : nil
    }

    /// Decrypts the next record, consuming `bytes`. `space` must have `recordLength` bytes. Returns
    /// the length of the plaintext: 0 if the record is incomplete, and nil if it fails
    /// authentication.
    func read(
        _ bytes: inout UnsafeRawBufferPointer, to space: UnsafeMutableRawBufferPointer,
        into out: inout [UInt8]
    ) -> Int? {
        let count = call(&bytes, &out) { SSL_read(session, space.baseAddress, Int32(space.count)) }
        return count > 0 || wantsRead(count) ? max(0, Int(count)) : nil
    }

    /// True if `flush` has something to seal.
    var needsFlush: Bool { !writeBuffer.isEmpty }

    /// Buffers plaintext, and seals every record that fills up.
    func write(_ bytes: UnsafeRawBufferPointer, into out: inout [UInt8]) {
        var rest = bytes
        while writeBuffer.count + rest.count >= Self.recordLength {
            let count = Self.recordLength - writeBuffer.count
            let part = UnsafeRawBufferPointer(rebasing: rest[..<count])
            rest = UnsafeRawBufferPointer(rebasing: rest[count...])
            if writeBuffer.isEmpty {
                seal(part, into: &out)
            } else {
                writeBuffer.append(bytes: part)
                flush(into: &out)
            }
        }
        writeBuffer.append(bytes: rest)
    }

    /// Seals the buffered plaintext.
    func flush(into out: inout [UInt8]) {
        guard needsFlush else { return }
        writeBuffer.withUnsafeBytes { seal($0, into: &out) }
        writeBuffer.removeAll(keepingCapacity: true)
    }

    private func seal(_ record: UnsafeRawBufferPointer, into out: inout [UInt8]) {
        if recordsLeft == 0 {
            // The new key is announced before the next record.
            SSL_key_update(session, SSL_KEY_UPDATE_NOT_REQUESTED)
            recordsLeft = recordsPerKey
        }
        recordsLeft -= 1
        var nothing = UnsafeRawBufferPointer(start: nil, count: 0)
        let count = call(&nothing, &out) {
            SSL_write(session, record.baseAddress, Int32(record.count))
        }
        precondition(count == record.count, "libssl cannot seal a record")
    }

    private func call(
        _ bytes: inout UnsafeRawBufferPointer, _ out: inout [UInt8], _ body: () -> Int32
    ) -> Int32 {
        // `wantsRead` checks the thread's error queue, where other connections may have left
        // errors.
        if ERR_peek_error() != 0 { ERR_clear_error() }
        return withUnsafeMutablePointer(to: &out) {
            buffers.pointee = Buffers(incoming: bytes, outgoing: $0)
            let result = body()
            bytes = buffers.pointee.incoming
            buffers.pointee = Buffers()
            return result
        }
    }

    /// True if the call failed only for lack of input. Clears the thread's error queue.
    private func wantsRead(_ result: Int32) -> Bool {
        defer { ERR_clear_error() }
        return SSL_get_error(session, result) == SSL_ERROR_WANT_READ
    }
}

/// The OpenSSL context and callbacks, shared by all connections. They hold no keys.
extension PeerTLS {
    private nonisolated(unsafe) static let context: OpaquePointer = {
        guard let context = SSL_CTX_new(TLS_method()), parley_tls13_only(context) == 1,
            SSL_CTX_set_ciphersuites(context, "TLS_AES_256_GCM_SHA384") == 1,
            SSL_CTX_set_num_tickets(context, 0) == 1
        else { preconditionFailure("libssl does not support TLS 1.3") }
        SSL_CTX_set_psk_use_session_callback(context) { session, _, name, length, secret in
            // There is only one key, so its identity is arbitrary.
            name!.pointee = PeerTLS.name
            length!.pointee = 1
            secret!.pointee = PeerTLS.secret(of: session)
            return 1
        }
        SSL_CTX_set_psk_find_session_callback(context) { session, _, _, secret in
            secret!.pointee = PeerTLS.secret(of: session)
            return 1
        }
        return context
    }()

    private static var name: UnsafePointer<UInt8> { ("p" as StaticString).utf8Start }

    /// The key of a connection. OpenSSL frees what a callback returns, hence the new reference.
    private static func secret(of session: OpaquePointer?) -> OpaquePointer? {
        let secret = OpaquePointer(SSL_get_ex_data(session, 0))
        SSL_SESSION_up_ref(secret)
        return secret
    }

    /// A BIO method that replaces the socket: it reads and writes the connection's `Buffers`.
    private nonisolated(unsafe) static let socket: OpaquePointer = {
        guard let socket = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "peer") else {
            preconditionFailure("out of memory")
        }
        BIO_meth_set_read(socket) { bio, bytes, length in
            let buffers = BIO_get_data(bio).assumingMemoryBound(to: Buffers.self)
            let incoming = buffers.pointee.incoming
            BIO_clear_flags(bio, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY)
            guard let start = incoming.baseAddress, !incoming.isEmpty else {
                BIO_set_flags(bio, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY)
                return -1
            }
            let count = min(Int(length), incoming.count)
            UnsafeMutableRawPointer(bytes!).copyMemory(from: start, byteCount: count)
            buffers.pointee.incoming = UnsafeRawBufferPointer(rebasing: incoming[count...])
            return Int32(count)
        }
        BIO_meth_set_write(socket) { bio, bytes, length in
            let buffers = BIO_get_data(bio).assumingMemoryBound(to: Buffers.self)
            buffers.pointee.outgoing?.pointee.append(
                bytes: UnsafeRawBufferPointer(start: bytes, count: Int(length)))
            return length
        }
        BIO_meth_set_ctrl(socket) { _, command, _, _ in command == BIO_CTRL_FLUSH ? 1 : 0 }
        return socket
    }()
}
