import Protocols
import Testing

@testable import ParleyNode
@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Revocations")
struct RevocationTests {
    private var log = ServiceLog<Revocations>()

    private func time(_ seconds: Int64) -> WallTime { WallTime(milliseconds: seconds * 1_000) }

    private func token(_ issuer: String = "web", _ user: String? = "ann", issued: Int64?) -> Access
    {
        Access(issuer: issuer, user: user, issued: issued.map(time), expires: time(1_000))
    }

    @Test("a revocation by time covers earlier tokens and those without iat, and is never weakened")
    mutating func byTime() throws {
        func revoked() -> [Bool] {
            [nil, 100, 101].map { log.service.isRevoked(token(issued: $0)) }
        }
        #expect(log.apply(.revokeIssued(before: time(100)), to: "web/ann") == .done)
        #expect(log.apply(.revokeIssued(before: time(50)), to: "web/ann") == .done)
        #expect(revoked() == [true, true, false])
        #expect(!log.service.isRevoked(token("web", "ben", issued: 1)))
        #expect(try log.service.restored() == log.service)
        #expect(log.apply(.revoke, to: "web/ann") == .done)
        #expect(log.apply(.revokeIssued(before: time(100)), to: "web/ann") == .done)
        #expect(revoked() == [true, true, true])
        #expect(log.apply(.allow, to: "web/ann") == .done)
        #expect(revoked() == [false, false, false])
    }

    @Test(
        "an issuer that ends with a slash is matched with or without it",
        arguments: ["https://a.org", "https://a.org/", "https://a.org/ann", "https://a.org//ann"])
    mutating func slashes(name: String) {
        #expect(log.apply(.revoke, to: name) == .done)
        #expect(log.service.isRevoked(token("https://a.org/", issued: 1)))
        #expect(!log.service.isRevoked(token("https://a.org.uk/", issued: 1)))
    }

    @Test("a full state accepts all revocation commands")
    func traits() {
        let commands: [RevocationCommand] = [.revoke, .allow, .revokeIssued(before: time(1))]
        let infos = commands.map {
            RequestInfo(ServiceMessage(Revocations.self, "web", command: $0))
        }
        #expect(infos.map(\.growth) == [.none, .none, .none])
    }

    @Test("without an issue time, snapshots and recordings keep the format of version 10")
    func formats() throws {
        let at = ClusterTime(nanoseconds: 7)
        #expect(Revocation(at: at).encoded() == at.encoded())
        #expect(RevocationCommand.allow.encoded() == [1])
        var old = ByteWriter()
        old.write(fields: "web", Optional("ann"), time(1_000), [Scope](), [Scope]())
        #expect(token(issued: nil).encoded() == old.bytes)
        for access in [token(issued: nil), token(issued: 5), token("", nil, issued: nil)] {
            #expect(try Access(decoding: access.encoded()) == access)
        }
    }
}
