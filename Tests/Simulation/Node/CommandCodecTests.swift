import Protocols
import Testing

@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Command codec")
struct CommandCodecTests {
    @Test("every command round-trips")
    func roundTrip() throws {
        var prng = Prng(seed: 4)
        for _ in 0..<3_000 {
            var command = Command(
                session: SessionID(prng.next() >> prng.below(64)), sequence: prng.next(),
                acknowledgedBelow: prng.below(300), operation: randomOperation(&prng))
            command.isJobWork = prng.chance(1, in: 2)
            #expect(try Command(decoding: command.encoded()) == command)
        }
    }

    @Test("a service command has the documented encoding")
    func golden() {
        let command = Command(
            session: SessionID(300), sequence: 5, acknowledgedBelow: 4,
            operation: .register(key: "k", .set(value: [9])))
        let header: [UInt8] = [2, 0xAC, 2, 5, 4]
        // A command to service 1 with the key "k" and three bytes: set, length 1, value 9.
        #expect(command.encoded() == header + [4, 1, 0, 1, 107, 3, 0, 1, 9])
    }

    @Test("truncated, padded or mutated bytes are rejected or decode canonically")
    func garbage() throws {
        var prng = Prng(seed: 5)
        for _ in 0..<2_000 {
            let command = Command(
                session: SessionID(prng.below(1_000)), sequence: 3, acknowledgedBelow: 2,
                operation: randomOperation(&prng))
            let bytes = command.encoded()
            let cut = prng.int(in: 0..<bytes.count)
            #expect(throws: DecodeError.self) { try Command(decoding: Array(bytes[..<cut])) }
            #expect(throws: DecodeError.self) { try Command(decoding: bytes + [0]) }
            var changed = bytes
            changed[prng.int(in: 0..<bytes.count)] ^= UInt8(1 + prng.below(255))
            // Every accepted command has exactly one encoding.
            if let other = try? Command(decoding: changed) { #expect(other.encoded() == changed) }
            #expect(throws: DecodeError.malformed) {
                try Command(decoding: [3] + bytes.dropFirst())
            }
        }
    }

    @Test("other entry payloads round-trip, and unsorted or empty memberships are rejected")
    func payloads() throws {
        let members = [1, 2, 9].map {
            Member(id: NodeID($0), incarnation: Incarnation(UInt64.max - UInt64($0)))
        }
        let membership = MembershipPayload(members: members, clusterVersion: 3)
        #expect(try MembershipPayload(decoding: membership.encoded()) == membership)
        let version = ClusterVersionPayload(clusterVersion: .max)
        #expect(try ClusterVersionPayload(decoding: version.encoded()) == version)
        let checkpoint = CheckpointPayload(index: LogIndex(1_024), digest: 0xFEED)
        #expect(try CheckpointPayload(decoding: checkpoint.encoded()) == checkpoint)
        #expect(throws: DecodeError.malformed) {
            try MembershipPayload(
                decoding: MembershipPayload(members: members.reversed(), clusterVersion: 1)
                    .encoded())
        }
        #expect(throws: DecodeError.malformed) {
            try MembershipPayload(
                decoding: MembershipPayload(members: [], clusterVersion: 1).encoded())
        }
        #expect(throws: DecodeError.trailingBytes) {
            try CheckpointPayload(decoding: checkpoint.encoded() + [1])
        }
    }
}
