import LiveRoutes
import Protocols
import Testing

@testable import LiveCodecs

/// The handshake and the frames after the hellos.
extension SecureChannelTests {
    /// Exchanges bytes between two ends, `size` at a time, until neither has more to send. `change`
    /// may modify the hellos: index 0 goes to `a`, index 1 to `b`.
    private func exchangeBytes(
        _ a: SecureChannel, _ b: SecureChannel, size: Int = 100_000,
        change: (inout [[UInt8]]) -> Void = { _ in }
    ) -> (events: [[SecureChannelEvent]], errors: [SecureChannelError?]) {
        var wire: [[UInt8]] = [[], []]
        a.start(into: &wire[1])
        b.start(into: &wire[0])
        change(&wire)
        var events: [[SecureChannelEvent]] = [[], []]
        var errors: [SecureChannelError?] = [nil, nil]
        while !(wire[0].isEmpty && wire[1].isEmpty) {
            for (side, end) in [a, b].enumerated() {
                let part = Array(wire[side].prefix(size))
                wire[side].removeFirst(part.count)
                guard errors[side] == nil else { continue }
                do throws(SecureChannelError) {
                    events[side] += try end.receive(part, into: &wire[1 - side])
                } catch {
                    errors[side] = error
                }
            }
        }
        return (events, errors)
    }

    /// Two ends that have completed the TLS handshake.
    private func encryptedPair(
        maximumFrame: Int = 4096
    ) throws -> (SecureChannel, SecureChannel) {
        let a = channel(.initiator, maximumFrame: maximumFrame)
        let b = channel(.acceptor, node: 2, random: 2, maximumFrame: maximumFrame)
        #expect(exchangeBytes(a, b).errors == [nil, nil])
        return (a, b)
    }

    /// Seals one frame in its own record.
    private func record(_ channel: SecureChannel, _ payload: [UInt8]) throws -> [UInt8] {
        var record: [UInt8] = []
        try channel.seal(payload, into: &record)
        channel.flush(into: &record)
        return record
    }

    @Test("two ends with the same key exchange hellos and frames, in any segmentation")
    func tls() throws {
        let payloads = [0, 1, 3, 0, 16_381, 30_000].map {
            [UInt8](repeating: UInt8(truncatingIfNeeded: $0), count: $0)
        }
        for size in [1, 61, 1000, 1_000_000] {
            let offer = Array("tls later".utf8)
            let a = channel(.initiator, maximumFrame: 30_000)
            let b = channel(.acceptor, node: 2, random: 2, words: ["later"], maximumFrame: 30_000)
            let (events, errors) = exchangeBytes(a, b, size: size)
            #expect(errors == [nil, nil])
            #expect(events[0] == [.established(node: NodeID(2), payload: offer)])
            #expect(events[1] == [.established(node: NodeID(1), payload: Array("tls".utf8))])
            for (sender, receiver) in [(a, b), (b, a)] {
                var wire: [UInt8] = []
                for payload in payloads { try sender.seal(payload, into: &wire) }
                sender.flush(into: &wire)
                // A TLS application data record (RFC 8446 section 5.1).
                #expect(wire.starts(with: [0x17, 3, 3]))
                var answer: [UInt8] = []
                var frames: [SecureChannelEvent] = []
                for start in stride(from: 0, to: wire.count, by: size) {
                    let part = Array(wire[start..<min(start + size, wire.count)])
                    frames += try receiver.receive(part, into: &answer)
                }
                #expect(frames == payloads.map { .frame($0) })
                #expect(answer == [])
            }
        }
    }

    @Test("frames survive the moves, the growth and the release of the receive buffer")
    func receiveBuffer() throws {
        let a = channel(.initiator, maximumFrame: 1 << 20)
        let b = channel(.acceptor, node: 2, random: 2, maximumFrame: 1 << 20)
        #expect(exchangeBytes(a, b).errors == [nil, nil])
        // The second header spans two records.
        let payloads = [16_378, 9_000, 20_000, 5, 300_000, 0, 7].map { length in
            (0..<length).map { UInt8(($0 + length) % 251) }
        }
        for size in [5_000, 65_536] {
            var (wire, answer): ([UInt8], [UInt8]) = ([], [])
            for payload in payloads { try a.seal(payload, into: &wire) }
            a.flush(into: &wire)
            let frames = try stride(from: 0, to: wire.count, by: size).flatMap {
                try b.receive(Array(wire[$0...].prefix(size)), into: &answer)
            }
            #expect(frames == payloads.map { .frame($0) })
        }
    }

    @Test("short frames share a record, and a full record is sent without a flush")
    func coalescesFrames() throws {
        let (a, b) = try encryptedPair()
        var wire: [UInt8] = []
        for _ in 0..<10 { try a.seal([1, 2, 3], into: &wire) }
        #expect(wire == [])
        a.flush(into: &wire)
        // The frames, plus the record header, the inner content type and the tag.
        #expect(wire.count == 10 * (4 + 3) + 5 + 1 + 16)
        var answer: [UInt8] = []
        #expect(try b.receive(wire, into: &answer).count == 10)
        wire = []
        a.flush(into: &wire)
        #expect(wire == [])
        for _ in 0..<5 { try a.seal([UInt8](repeating: 0, count: 4096), into: &wire) }
        #expect(wire.count == (16 << 10) + 5 + 1 + 16)
    }

    @Test("a peer that offers no TLS is refused as an older release")
    func olderRelease() throws {
        for role in [SecureChannelRole.initiator, .acceptor] {
            for payload in ["", "tlsx other"] {
                var hello: [UInt8] = []
                channel(role.other, random: 2).start(into: &hello)
                hello.replaceSubrange(46..., with: payload.utf8)
                hello[3] = UInt8(hello.count - 4)
                #expect(error(channel(role), hello) == .olderRelease)
            }
        }
        #expect("\(SecureChannelError.olderRelease)".contains("older release"))
    }

    @Test("a recorded handshake cannot be replayed to a new end")
    func replayedHandshake() throws {
        let a = channel(.initiator)
        var recorded: [UInt8] = []
        var toA: [UInt8] = []
        a.start(into: &recorded)
        channel(.acceptor, random: 2).start(into: &toA)
        _ = try a.receive(toA, into: &recorded)
        #expect(error(channel(.acceptor, random: 2), recorded) == nil)
        #expect(error(channel(.acceptor, random: 3), recorded) == .wrongKey)
    }

    @Test("the payload is not readable on the wire, and equal frames encrypt differently")
    func hides() throws {
        let (a, _) = try encryptedPair()
        let secret = [UInt8](repeating: 0x41, count: 64)
        let first = try record(a, secret)
        #expect(try first != record(a, secret))
        #expect(first.firstRange(of: secret.prefix(8)) == nil)
    }

    @Test("a man in the middle cannot strip the TLS offer or change anything else in a hello")
    func noDowngrade() {
        let ends = {
            [
                channel(.initiator),
                channel(.acceptor, node: 2, random: 2),
            ]
        }
        // Strip the offer from the hello to the first end, to the second, or to both.
        for sides in [[0], [1], [0, 1]] {
            let pair = ends()
            let (events, errors) = exchangeBytes(pair[0], pair[1]) { wire in
                for side in sides {
                    wire[side].removeLast(3)
                    wire[side][3] -= 3
                }
            }
            #expect(events == [[], []])
            #expect(errors.contains(.olderRelease))
        }
        // Flip a bit in each byte of the node ID, the random bytes and the offer.
        for side in [0, 1] {
            for position in 10..<49 {
                let pair = ends()
                let (events, errors) = exchangeBytes(pair[0], pair[1]) { $0[side][position] ^= 1 }
                #expect(events == [[], []])
                let expected: SecureChannelError = position < 46 ? .wrongKey : .olderRelease
                #expect(errors.contains(expected), "byte \(position) to \(side)")
            }
        }
    }

    @Test("both ends detect a key mismatch over TLS")
    func wrongKeyOverTLS() {
        let a = channel(.initiator)
        let b = channel(.acceptor, key: Self.otherKey, random: 2)
        let (events, errors) = exchangeBytes(a, b)
        #expect(events == [[], []])
        #expect(errors == [.wrongKey, .wrongKey])
        // Every later call throws the same error.
        #expect(error(a, []) == .wrongKey)
        #expect(throws: SecureChannelError.wrongKey) { try record(a, [1]) }
    }

    @Test("a server that presents a certificate instead of the shared key is refused")
    func certificate() throws {
        let client = channel(.initiator)
        let server = TLSSession(try TestCertificate().server())
        var toClient: [UInt8] = []
        var toServer: [UInt8] = []
        channel(.acceptor, random: 2).start(into: &toClient)
        #expect(try client.receive(toClient, into: &toServer) == [])
        #expect(try toServer.withUnsafeBytes { try server.open($0) } == [])
        #expect(error(client, server.output) == .wrongKey)
    }

    @Test("data that is not TLS is refused, before and after the handshake")
    func garbage() throws {
        let alert: [UInt8] = [0x15, 3, 3, 0, 2, 2, 40]
        let long: [UInt8] = [0x17, 3, 3, 0xFF, 0xFF, 0]
        let texts = [
            alert, long, Array("GET / HTTP/1.1\r\n\r\n".utf8), [UInt8](repeating: 0, count: 100),
            [UInt8](repeating: 0xFF, count: 100), [0x16, 3, 1, 0, 5, 1, 0, 0, 1, 0],
        ]
        for text in texts {
            for role in [SecureChannelRole.initiator, .acceptor] {
                let end = channel(role)
                var hello: [UInt8] = []
                channel(role.other, random: 2).start(into: &hello)
                #expect(error(end, hello) == nil)
                #expect(error(end, text) == .wrongKey)
            }
            let (a, b) = try encryptedPair()
            #expect(error(a, text) == .forged)
            #expect(error(b, text) == .forged)
        }
    }

    @Test("modified, replayed, dropped and reflected records are rejected")
    func forgedRecords() throws {
        for position in 0..<30 {
            let (a, b) = try encryptedPair()
            var changed = try record(a, [UInt8](repeating: 1, count: 8))
            changed[position] ^= 1
            // If the change increased the length, the record needs more bytes to be complete.
            changed += try record(a, [UInt8](repeating: 2, count: 300))
            #expect(error(b, changed) == .forged, "byte \(position)")
        }
        var (a, b) = try encryptedPair()
        var sent = try record(a, [1])
        #expect(error(b, sent + sent) == .forged)
        (a, b) = try encryptedPair()
        _ = try record(a, [1])
        #expect(error(b, try record(a, [2])) == .forged)
        (a, b) = try encryptedPair()
        sent = try record(a, [1])
        #expect(error(a, sent) == .forged)
    }

    @Test("frames over the size limit are refused over TLS")
    func lengthsOverTLS() throws {
        let a = channel(.initiator, maximumFrame: 65)
        let b = channel(.acceptor, random: 2, maximumFrame: 64)
        #expect(exchangeBytes(a, b).errors == [nil, nil])
        #expect(throws: SecureChannelError.tooLarge(66)) {
            try record(a, [UInt8](repeating: 0, count: 66))
        }
        #expect(error(b, try record(a, [UInt8](repeating: 0, count: 64))) == nil)
        #expect(error(b, try record(a, [UInt8](repeating: 0, count: 65))) == .tooLarge(65))
    }

    @Test("each end updates its key independently after a fixed number of records")
    func keyUpdate() throws {
        let a = PeerTLS(isClient: true, key: Self.key.bytes, recordsPerKey: 2)
        let b = PeerTLS(isClient: false, key: Self.key.bytes, recordsPerKey: 3)
        var toA: [UInt8] = []
        var toB: [UInt8] = []
        func deliver(_ wire: inout [UInt8], _ body: (inout UnsafeRawBufferPointer) -> Void) {
            let bytes = wire
            wire = []
            bytes.withUnsafeBytes {
                var rest = $0
                body(&rest)
                #expect(rest.isEmpty)
            }
        }
        deliver(&toA) { #expect(a.handshake(&$0, into: &toB) == false) }
        deliver(&toB) { #expect(b.handshake(&$0, into: &toA) == false) }
        deliver(&toA) { #expect(a.handshake(&$0, into: &toB) == true) }
        deliver(&toB) { #expect(b.handshake(&$0, into: &toA) == true) }
        let space = UnsafeMutableRawBufferPointer.allocate(
            byteCount: PeerTLS.recordLength, alignment: 1)
        defer { space.deallocate() }
        var lengths: Set<Int> = []
        for number in 0..<20 {
            let payload = [UInt8(number)]
            payload.withUnsafeBytes { a.write($0, into: &toB) }
            payload.withUnsafeBytes { b.write($0, into: &toA) }
            a.flush(into: &toB)
            b.flush(into: &toA)
            lengths.insert(toB.count)
            deliver(&toB) { #expect(b.read(&$0, to: space, into: &toA) == 1) }
            #expect(space[0] == payload[0])
            space[0] = 0xFF
            deliver(&toA) { #expect(a.read(&$0, to: space, into: &toB) == 1) }
            #expect(space[0] == payload[0])
            space[0] = 0xFF
        }
        // Some records follow a KeyUpdate of 5 bytes (RFC 8446 section 4.6.3).
        #expect(lengths == [1 + 22, 1 + 22 + 5 + 22])
    }
}
