import LiveCodecs
import LiveRoutes
import Protocols
import Testing

@Suite("secure channel")
struct SecureChannelTests {
    static let key = EncryptionKey(bytes: (0..<32).map { UInt8($0) })
    static let otherKey = EncryptionKey(bytes: (0..<32).map { UInt8($0 ^ 1) })

    func channel(
        _ role: SecureChannelRole, key: EncryptionKey = key, node: UInt32 = 1, random: UInt8 = 1,
        words: [String] = [], maximumFrame: Int = 4096
    ) -> SecureChannel {
        SecureChannel(
            role: role, key: key, node: NodeID(node), random: [UInt8](repeating: random, count: 32),
            words: words.map { Array($0.utf8) }, maximumFrame: maximumFrame)
    }

    func error(_ channel: SecureChannel, _ bytes: [UInt8]) -> SecureChannelError? {
        var out: [UInt8] = []
        do {
            _ = try channel.receive(bytes, into: &out)
            return nil
        } catch {
            return error
        }
    }

    @Test("a hello has the form that release 1.3.0 reads, and offers TLS")
    func hello() {
        var hello: [UInt8] = []
        channel(.acceptor, node: 3, random: 9, words: ["more"]).start(into: &hello)
        let head: [UInt8] = [0, 0, 0, 50, 0x50, 0x52, 0x4C, 0x59, 1, 2, 0, 0, 0, 3]
        #expect(hello == head + [UInt8](repeating: 9, count: 32) + Array("tls more".utf8))
    }

    @Test("a hello of another protocol or version is refused with the reason")
    func foreignHello() {
        var hello: [UInt8] = []
        channel(.initiator).start(into: &hello)
        for position in [0, 1] + Array(4..<10) {
            var changed = hello
            changed[position] ^= 0x80
            let expected: SecureChannelError = position == 8 ? .version(0x81) : .notParley
            #expect(error(channel(.acceptor), changed) == expected, "byte \(position)")
        }
    }

    @Test("a reflected hello and a connection to oneself are refused")
    func reflection() {
        let a = channel(.initiator)
        var hello: [UInt8] = []
        a.start(into: &hello)
        #expect(error(a, hello) == .sameRole)
    }

    @Test("a hello's length is checked before its bytes arrive")
    func lengths() {
        #expect(error(channel(.acceptor), Array("GET / HTTP/1.1\r\n".utf8)) == .notParley)
        #expect(error(channel(.acceptor), [0, 0, 0, 41]) == .notParley)
        #expect(error(channel(.acceptor), [0, 0, 0x10, 0x2B]) == .notParley)
    }

    @Test("SHA-256 and HKDF match their test vectors (FIPS 180-4, RFC 5869 A.1)")
    func vectors() {
        #expect(
            hexString(sha256(Array("abc".utf8)))
                == "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad")
        #expect(sha256(Array("a".utf8), [], Array("bc".utf8)) == sha256(Array("abc".utf8)))
        #expect(
            hexString(sha256())
                == "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855")
        let okm = hkdfSHA256(
            key: [UInt8](repeating: 0x0B, count: 22), salt: Array(0...12),
            info: Array(0xF0...0xF9), length: 42)
        #expect(
            hexString(okm)
                == "3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf34007208d5b887185865"
        )
    }

    @Test("random bytes have the requested length and differ between calls")
    func random() {
        #expect(randomBytes(0) == [])
        #expect(randomBytes(1000).count == 1000)
        #expect(randomBytes(32) != randomBytes(32))
    }

    @Test("ENCRYPTION_KEY is 64 hexadecimal digits, and errors never show it")
    func keyText() throws {
        let text = String(repeating: "0aF9", count: 16)
        #expect(try EncryptionKey(hex: text).bytes.prefix(2) == [0x0A, 0xF9])
        #expect(try EncryptionKey(hex: text + "\n") == EncryptionKey(hex: text))
        #expect(throws: EncryptionKeyError.length(62)) {
            try EncryptionKey(hex: String(text.dropLast(2)))
        }
        #expect(throws: EncryptionKeyError.length(0)) { try EncryptionKey(hex: "") }
        #expect(throws: EncryptionKeyError.notHexadecimal(position: 5)) {
            try EncryptionKey(hex: "your-secure-key-here".replacingPrefix("your", "abcd"))
        }
        #expect(
            EncryptionKeyError.length(3).description
                == "3 characters; it must be 64 hexadecimal digits, such as "
                + "`openssl rand -hex 32` prints")
        #expect("\(try EncryptionKey(hex: text))" == "EncryptionKey(hidden)")
    }
}

extension String {
    fileprivate func replacingPrefix(_ prefix: String, _ other: String) -> String {
        hasPrefix(prefix) ? other + dropFirst(prefix.count) : self
    }
}

enum SecureChannelEvent: Equatable {
    case established(node: NodeID, payload: [UInt8])
    case frame([UInt8])
}

extension SecureChannel {
    /// Receives bytes in any segmentation, and appends the bytes to send back to `out`.
    func receive(
        _ bytes: [UInt8], into out: inout [UInt8]
    ) throws(SecureChannelError) -> [SecureChannelEvent] {
        let result = bytes.withUnsafeBytes {
            raw -> Result<Peer?, SecureChannelError> in
            Result { () throws(SecureChannelError) in try receive(raw, into: &out) }
        }
        var events: [SecureChannelEvent] = []
        if let (node, payload) = try result.get() {
            events.append(.established(node: node, payload: payload))
        }
        while let frame = nextFrame() {
            events.append(.frame(Array(frame.bytes[frame.offset..<frame.end])))
        }
        return events
    }
}
