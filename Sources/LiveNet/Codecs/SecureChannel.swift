import ParleyKernel

/// Which side opened the connection.
public enum SecureChannelRole: UInt8, Sendable {
    /// The side that connected.
    case initiator = 1
    /// The side that accepted.
    case acceptor = 2

    var other: SecureChannelRole { self == .initiator ? .acceptor : .initiator }
}

/// Why a secure channel failed. Every error is fatal: close the connection.
public enum SecureChannelError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The peer does not speak this protocol.
    case notParley
    /// The peer uses an unsupported version of the channel protocol.
    case version(UInt8)
    /// The peer has the same role: a connection to self, or a reflection attack.
    case sameRole
    /// The peer's hello does not offer TLS.
    case olderRelease
    /// The peer has a different key, or a hello was modified in transit.
    case wrongKey
    /// A frame after the handshake was modified, replayed or reordered.
    case forged
    case tooLarge(Int)

    public var description: String { description(keyName: "CLUSTER_KEY") }

    /// The description for a program whose users know the key by another name.
    package func description(keyName: String) -> String {
        switch self {
        case .notParley: "the other side does not speak Parley's peer protocol"
        case .version(let version): "the other side speaks version \(version) of the channel"
        case .sameRole: "the other side is not the opposite end of this connection"
        case .olderRelease:
            "the other side offers no TLS, so it is an older release: stop all nodes and update them together"
        case .wrongKey: "the other side has another \(keyName) (or the handshake was changed)"
        case .forged: "a frame does not authenticate"
        case .tooLarge(let count): "a frame of \(count) bytes is over the limit"
        }
    }
}

/// Authenticates the peer of a connection with the cluster key, and encrypts both directions.
///
/// ## Overview
/// Each side sends a plaintext hello: length (4 bytes, big-endian), `PRLY`, version, role, node id
/// (4 bytes, big-endian), 32 random bytes, payload. The payload is a space-separated list of words,
/// one of which must be `tls`.
///
/// TLS 1.3 follows, with the initiator as the client (`PeerTLS`). Its pre-shared key is derived by
/// HKDF-SHA256 from the cluster key and both hellos, so each connection has its own key, and a
/// modified hello fails the handshake. Inside TLS, a frame is its length (4 bytes, big-endian) and
/// the payload.
///
/// ## States
/// - `awaitingHello`: our hello was sent. Can transition to `awaitingTLS` or `failed`.
/// - `awaitingTLS`: the TLS handshake is in progress. Can transition to `established` or `failed`.
/// - `established`: frames flow both ways. Transitions to `failed` on the first bad frame.
/// - `failed`: terminal; every call throws the first error again.
public final class SecureChannel {
    /// A peer that has proved that it has the key, and the payload of its hello.
    public typealias Peer = (node: NodeID, payload: [UInt8])

    /// The version of the channel's own protocol.
    public static let version: UInt8 = 1
    /// The maximum hello payload in bytes. It is small because the sender is not authenticated yet.
    public static let maximumHelloPayload = 4096
    /// The bytes that follow the length of a hello.
    public static let magic: [UInt8] = Array("PRLY".utf8)
    /// Magic, version, role, node id and random bytes, excluding the length prefix.
    static let helloFixedLength = 4 + 1 + 1 + 4 + 32
    private static let headerLength = 4
    /// The word with which a hello offers TLS.
    private static let tls = Array("tls".utf8)

    private enum State {
        case awaitingHello
        case awaitingTLS(PeerTLS, node: NodeID, payload: [UInt8])
        case established(PeerTLS)
        case failed(SecureChannelError)
    }

    public let role: SecureChannelRole
    private let key: EncryptionKey
    private let hello: [UInt8]
    private let maximumFrame: Int
    private var state = State.awaitingHello
    /// The received part of the peer's hello.
    private var partial: [UInt8] = []
    private var received = FrameBuffer()
    /// Set from the end of the handshake until `receive` returns.
    private var newPeer: Peer?

    /// `random` must be 32 unpredictable bytes that were never used before. `words` follow `tls`
    /// in the hello. `maximumFrame` limits the payload of a frame in both directions, in bytes.
    public init(
        role: SecureChannelRole, key: EncryptionKey, node: NodeID, random: [UInt8],
        words: [[UInt8]], maximumFrame: Int = 1 << 20
    ) {
        let payload = Array(([Self.tls] + words).joined(separator: [UInt8(ascii: " ")]))
        precondition(random.count == 32, "32 random bytes are needed")
        precondition(payload.count <= Self.maximumHelloPayload, "the hello payload is too long")
        precondition(maximumFrame >= 32 && maximumFrame <= 1 << 30)
        self.role = role
        self.key = key
        self.maximumFrame = maximumFrame
        var hello: [UInt8] = []
        appendBigEndian(UInt32(Self.helloFixedLength + payload.count), to: &hello)
        hello += Self.magic
        hello += [Self.version, role.rawValue]
        appendBigEndian(node.rawValue, to: &hello)
        hello += random
        hello += payload
        self.hello = hello
    }

    /// True when frames can be sealed.
    public var isEstablished: Bool {
        if case .established = state { return true }
        return false
    }

    /// Appends the hello. Call it once, when the connection is open.
    public func start(into out: inout [UInt8]) { out += hello }

    /// Processes received bytes in any segmentation, and appends any bytes to send to `out`.
    ///
    /// Returns the peer if the bytes complete the handshake. Then call `nextFrame` until it returns
    /// nil. An error is fatal, and discards the frames that have not been taken.
    public func receive(
        _ bytes: UnsafeRawBufferPointer, into out: inout [UInt8]
    ) throws(SecureChannelError) -> Peer? {
        if case .failed(let error) = state { throw error }
        do {
            try process(bytes, into: &out)
            return newPeer.take()
        } catch {
            state = .failed(error)
            partial = []
            received = FrameBuffer()
            throw error
        }
    }

    /// Takes the payload of the oldest received frame. Drop it before the next `receive`, which
    /// would otherwise copy the buffer.
    public func nextFrame() -> ByteReader? { received.next() }

    /// Seals one frame; the channel must be established. Short frames are buffered until `flush`,
    /// because one shared record is cheaper than a record for each.
    public func seal(
        _ payload: [UInt8], followedBy tail: [UInt8] = [], into out: inout [UInt8]
    ) throws(SecureChannelError) {
        let count = payload.count + tail.count
        switch state {
        case .awaitingHello, .awaitingTLS:
            preconditionFailure("a frame was sealed before the channel was established")
        case .failed(let error):
            throw error
        case .established(let tls):
            guard count <= maximumFrame else { throw .tooLarge(count) }
            if out.isEmpty, count >= PeerTLS.recordLength {
                // Records add about 0.14 %. Growing step by step would copy them again.
                out.reserveCapacity(count + count >> 8 + PeerTLS.recordLength)
            }
            withUnsafeBytes(of: UInt32(count).bigEndian) { tls.write($0, into: &out) }
            payload.withUnsafeBytes { tls.write($0, into: &out) }
            if !tail.isEmpty { tail.withUnsafeBytes { tls.write($0, into: &out) } }
        }
    }

    /// True if there are buffered frames to `flush`.
    public var needsFlush: Bool {
        if case .established(let tls) = state { return tls.needsFlush }
        return false
    }

    /// Appends the frames that `seal` has buffered.
    public func flush(into out: inout [UInt8]) {
        if case .established(let tls) = state { tls.flush(into: &out) }
    }

    private func process(
        _ bytes: UnsafeRawBufferPointer, into out: inout [UInt8]
    ) throws(SecureChannelError) {
        var rest = bytes
        if case .awaitingHello = state {
            guard let hello = try completeHello(&rest) else { return }
            try onHello(hello)
        }
        if case .awaitingTLS(let tls, let node, let payload) = state {
            guard let isComplete = tls.handshake(&rest, into: &out) else { throw .wrongKey }
            guard isComplete else { return }
            state = .established(tls)
            newPeer = (node, payload)
        }
        guard case .established(let tls) = state else { return }
        // OpenSSL consumes one record at a time and returns all of it, so it keeps nothing back.
        while !rest.isEmpty {
            let count = received.fill(atMost: PeerTLS.recordLength) {
                tls.read(&rest, to: $0, into: &out)
            }
            guard let count else { throw .forged }
            guard count > 0 else { return }
            try received.split(maximumFrame: maximumFrame)
        }
    }

    /// Adds bytes to the buffered hello. Returns it if it is now complete, otherwise nil.
    private func completeHello(
        _ rest: inout UnsafeRawBufferPointer
    ) throws(SecureChannelError) -> [UInt8]? {
        buffer(max(0, Self.headerLength - partial.count), from: &rest)
        guard partial.count >= Self.headerLength else { return nil }
        // Another protocol's first bytes read as a huge length.
        let body = Int(partial.withUnsafeBytes { Self.bigEndian($0) })
        guard (0...Self.maximumHelloPayload).contains(body - Self.helloFixedLength) else {
            throw .notParley
        }
        buffer(Self.headerLength + body - partial.count, from: &rest)
        guard partial.count == Self.headerLength + body else { return nil }
        defer { partial = [] }
        return partial
    }

    private func buffer(_ count: Int, from rest: inout UnsafeRawBufferPointer) {
        let taken = min(count, rest.count)
        partial.append(contentsOf: UnsafeRawBufferPointer(rebasing: rest[..<taken]))
        rest = UnsafeRawBufferPointer(rebasing: rest[taken...])
    }

    private func onHello(_ theirs: [UInt8]) throws(SecureChannelError) {
        // `completeHello` has checked that the fixed part is present.
        guard Array(theirs[4..<8]) == Self.magic else { throw .notParley }
        guard theirs[8] == Self.version else { throw .version(theirs[8]) }
        guard let theirRole = SecureChannelRole(rawValue: theirs[9]) else { throw .notParley }
        guard theirRole == role.other else { throw .sameRole }
        let node = NodeID(theirs[10..<14].withUnsafeBytes { Self.bigEndian($0) })
        let payload = Array(theirs[46...])
        guard payload.split(separator: UInt8(ascii: " ")).contains(Self.tls[...]) else {
            throw .olderRelease
        }

        let initiated = role == .initiator
        let transcript = initiated ? sha256(hello, theirs) : sha256(theirs, hello)
        let tlsKey = hkdfSHA256(
            key: key.bytes, salt: transcript, info: Array("parley peer tls".utf8), length: 32)
        let tls = PeerTLS(isClient: initiated, key: tlsKey)
        state = .awaitingTLS(tls, node: node, payload: payload)
    }

    /// Reads the first four bytes as a big-endian integer.
    private static func bigEndian(_ bytes: UnsafeRawBufferPointer) -> UInt32 {
        UInt32(bigEndian: bytes.loadUnaligned(as: UInt32.self))
    }
}
