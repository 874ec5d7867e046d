import Protocols
import Testing

@testable import SimulationSupport

/// A closed cluster with one public room, and a backend that may do everything.
private struct Relay {
    var net: NodeNet
    let backend: ConnectionID
    var room = ""

    init(_ configure: @escaping (inout NodeConfiguration) -> Void = { _ in }) {
        net = NodeNet.closed(1, configure: configure)
        backend = net.connectUser("shop", write: ["*"])
        let create = RoomCommand(.create(description: "", users: nil), by: nil)
        let answer = try? net.result(of: .room("lobby", create), backend).get()
        if case .room(let info)? = answer?.roomAnswer { room = info.creation.id.description }
    }

    func command(_ action: RoomCommand.Action, as user: String?) -> ServiceMessage {
        .room(room, RoomCommand(action, by: user))
    }

    func post(as user: String?) -> ServiceMessage {
        command(.publish(content: "hi", data: nil, clientMessageID: nil), as: user)
    }

    mutating func errors(_ messages: ServiceMessage...) -> [RequestError?] {
        messages.map { net.error(of: $0, backend) }
    }

    mutating func revoke(_ name: String, _ command: RevocationCommand = .revoke) {
        #expect(errors(ServiceMessage(Revocations.self, name, command: command)) == [nil])
    }
}

private func image(for user: String) -> NewImage {
    let metadata = NewImage.userKey + " " + Base64.encode(Array(user.utf8))
    return NewImage(length: 9, name: "", metadata: metadata, at: wall(0))
}

@Suite("A backend that acts for a user")
struct ActingUserTests {
    @Test("only the revocation of all tokens of the issuer's own user stops writing")
    func revocation() {
        var relay = Relay()
        let post = relay.post(as: "ann")
        relay.revoke("other/ann")
        relay.revoke("web/ann", .revokeIssued(before: relay.net.wall))
        #expect(relay.errors(post) == [nil])
        relay.revoke("web/ann")
        let refused = relay.errors(
            post, ServiceMessage(Batch([relay.post(as: "ben"), post])),
            relay.command(.subscribe("ann"), as: nil), .image("a", .make(image(for: "ann"))))
        #expect(refused.allSatisfy { $0 == .userRevoked })
        let served = relay.errors(
            relay.post(as: "ben"), relay.command(.deleteMessage(sequence: 1), as: "ann"),
            relay.command(.unsubscribe("ann"), as: "ann"),
            .room(relay.room, query: ChatQuery(.history(HistoryRange()), by: "ann")))
        #expect(served.allSatisfy { $0 == nil })
    }

    @Test("a user's flood uses up neither the backend's rate nor another user's")
    func flood() {
        var relay = Relay { ($0.limits.userRate, $0.limits.callerRate) = (1, 5) }
        let post = relay.post(as: "eve")
        for _ in 0..<50 { relay.net.step(1, .request(relay.backend, .service(post, request: nil))) }
        #expect(relay.net.reachedLimits == Array(repeating: .userRate, count: 48))
        relay.net.run(100)
        let deletion = relay.command(.deleteMessage(sequence: 1), as: "eve")
        #expect(relay.errors(relay.post(as: "ann"), deletion) == [nil, nil])
        relay.net.run(1_000)
        let batch = ServiceMessage(Batch(Array(repeating: post, count: 5)))
        #expect(relay.errors(batch, post) == [nil, .rateLimited])
    }

    @Test("the node names the owner of an upload, and a client cannot")
    func owner() {
        var relay = Relay()
        let errors = relay.errors(
            .image("a", .make(image(for: "ann"))),
            .image("b", .makeFor(image(for: "shop"), quota: nil, owner: "other/ann")),
            .image("c", .make(image(for: String(repeating: "a", count: TextRules.maximumName)))))
        #expect(errors == [nil, .invalidRequest, .invalidRequest])
        #expect(relay.net.nodes[0].state.images["a"]?.isOwned(by: TextKey("web/ann")) == true)
    }
}
