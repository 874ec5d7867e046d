import Protocols
import TestTiers
import Testing

@testable import SimulationSupport

/// The closed cluster a hosts the rooms "pub/tea" and "staff/pay". Cluster b is open.
private struct ClosedHost {
    var net: FederationNet
    let moderator: ConnectionID
    let tea: UniqueID
    let pay: UniqueID

    init(write: [String] = ["room*:pub/"], read: [String] = []) throws {
        net = FederationNet.ready([1, 1]) {
            if $0.federation.name == ClusterName("a") { $0.access = .closed }
            $0.federation.heartbeatInterval = .seconds(1)
        }
        moderator = net.nets[0].connectUser("boss", write: ["*"])
        tea = try net.nets[0].createRoom("pub/tea", users: nil, via: moderator)
        pay = try net.nets[0].createRoom("staff/pay", users: nil, via: moderator)
        present(write: write, read: read)
    }

    /// Gives cluster b another token.
    mutating func present(write: [String], read: [String] = [], expires: Int64 = .max) {
        net.tokens[1] = Access(
            issuer: "peers", user: "b", expires: WallTime(milliseconds: expires),
            write: (write + ["peer*:"]).compactMap(Scope.init), read: read.compactMap(Scope.init))
        net.run(3_000)
    }

    /// Joins through cluster b.
    mutating func guest(_ user: String, in room: UniqueID) -> ConnectionID {
        let client = net.client(1)
        _ = net.send(1, client, .joinRoom(room: room, user: user, since: nil), for: 500)
        return client
    }

    @discardableResult
    mutating func run(_ action: RoomCommand.Action, in room: UniqueID, as user: String? = nil)
        -> Result<RoomAnswer, RequestError>
    {
        let client = user.map { net.nets[0].connectUser($0, write: ["room*:"]) } ?? moderator
        let answer = net.nets[0].run(action, in: room, by: nil, via: client)
        net.run(500)
        return answer
    }

    mutating func publish(_ text: String, in room: UniqueID) {
        run(.publish(content: text, data: nil, clientMessageID: nil), in: room, as: "ann")
    }

    /// The error that a guest's message gets, if any.
    mutating func error(ofPostBy user: String, _ client: ConnectionID) -> RequestError? {
        let answers = net.send(1, client, sendMessage(tea, user, "hi"), for: 500)
        for case .chat(.messageFailed(_, _, let error, _)) in answers { return error }
        return nil
    }

    func authors(in cluster: Int) -> [String] {
        net.state(cluster).lastMessages(in: tea, limit: 9).map(\.user)
    }

    /// Whether a call of the host has contained this text.
    func hasSent(_ text: String) -> Bool {
        net.calls.contains { $0.from == 0 && "\($0.call)".contains(text) }
    }
}

@Suite("A closed host and its guests")
struct ClosedHostTests {
    @Test("a peer finds and joins only the rooms that its token may read")
    func listsAndJoins() throws {
        var host = try ClosedHost()
        let ben = host.net.client(1)
        guard
            case .chat(.globalRoomsList(let rooms, _))? = host.net.send(1, ben, .discoverRooms)
                .first
        else { throw RequestError.unavailable }
        #expect(rooms.map(\.id) == [host.tea])
        let caller = ConnectionID(slot: 1 << 21, generation: 1)
        let join = FederationCall.joinRoom(room: host.pay, user: "ben", from: ClusterName("b"))
        host.net.nets[0].call(1, caller, join, token: host.net.tokens[1])
        host.net.run(100)
        #expect(host.net.state(0).members(of: host.pay) == [])
        host.run(.deleteRoom, in: host.pay)
        #expect(host.hasSent("commitDeletion") && !host.hasSent("staff/pay"))
    }

    @Test("a peer cannot call under the name of another one")
    func impersonation() throws {
        var net = NodeNet.closed(1) { $0.federation.peers = [ClusterName("b"), ClusterName("c")] }
        let boss = net.connectUser("boss", write: ["*"])
        let tea = try net.createRoom("tea", users: nil, via: boss)
        let peer = net.connectUser("b", write: ["peer*:", "room*:"])
        for name in ["b", "c"] {
            let join = FederationCall.joinRoom(room: tea, user: "ben", from: ClusterName(name))
            _ = net.send(1, peer, ChatRequest.call(join, CallContext()))
        }
        #expect(net[1].state.members(of: tea) == ["ben@b"])
    }

    @Test("the guests of a peer that may only read cannot post")
    func readOnly() throws {
        var host = try ClosedHost(write: [], read: ["room*:"])
        let ben = host.guest("ben", in: host.tea)
        #expect(host.error(ofPostBy: "ben", ben) == .forbidden)
        host.publish("news", in: host.tea)
        #expect(host.net.nets[1].events(1, ben).last == "news")
    }

    enum Loss: CaseIterable {
        case narrowed
        case revoked
        case expired
    }

    @Test("nothing more is pushed once the token ceases to allow it", arguments: Loss.allCases)
    func pushes(_ loss: Loss) throws {
        var host = try ClosedHost(write: ["room*:"])
        _ = host.guest("ben", in: host.pay)
        host.publish("before", in: host.pay)
        switch loss {
        case .narrowed: host.present(write: ["room*:pub/"])
        case .revoked:
            let revocation = ServiceMessage(
                Revocations.self, "peers/b", command: RevocationCommand.revoke)
            #expect(host.net.nets[0].error(of: revocation, host.moderator) == nil)
        case .expired:
            let end = host.net.nets[0].wall.milliseconds - Access.leeway.milliseconds + 2_500
            host.present(write: ["room*:"], expires: end)
        }
        host.publish("after", in: host.pay)
        host.net.run(3_000)
        #expect(host.hasSent("before") && !host.hasSent("after"))
        #expect(host.net.state(0).members(of: host.pay) == [])
        if loss == .narrowed { #expect(host.net.state(1).room(host.pay) == nil) }
    }

    @Test("a guest and a local user of the same name are two users in both clusters")
    func names() throws {
        var host = try ClosedHost()
        host.publish("mine", in: host.tea)
        let local = host.net.nets[0].connectUser("ann", write: ["room*:"])
        _ = host.net.send(0, local, .joinRoom(room: host.tea, user: "ann", since: nil))
        let guest = host.guest("ann", in: host.tea)
        #expect(host.error(ofPostBy: "ann", guest) == nil)
        #expect(host.authors(in: 0) == ["ann", "ann@b"])
        #expect(host.authors(in: 1) == ["ann@a", "ann"])
        #expect(host.net.state(1).members(of: host.tea) == ["ann", "ann@a"])
        let deletion = RoomCommand.Action.deleteMessage(sequence: 2)
        #expect(host.run(deletion, in: host.tea, as: "ann") == .success(.failed(.unauthorized)))
        #expect(host.run(deletion, in: host.tea, as: "ann@b") == .failure(.invalidRequest))
        _ = host.guest("ann@a", in: host.tea)
        _ = host.net.send(1, guest, .leaveRoom(room: host.tea, user: "ann"), for: 500)
        #expect(host.net.state(0).members(of: host.tea) == ["ann"])
    }

    @Test("a guest is bound by restrictions of both names", arguments: ["ben", "ben@b"])
    func restrictions(of name: String) throws {
        var host = try ClosedHost()
        let ben = host.guest("ben", in: host.tea)
        _ = host.guest("cat", in: host.tea)
        host.run(.restrict(name, .muted), in: host.tea)
        #expect(host.error(ofPostBy: "ben", ben) == .muted)
        host.run(.restrict(name, .banned), in: host.tea)
        #expect(host.net.nets[1].events(1, ben).last == "-ben banned")
        let again = host.guest("ben", in: host.tea)
        #expect(host.net.received(1, again) == [.joinFailed(room: host.tea, .banned)])
        #expect(host.net.state(0).members(of: host.tea) == ["cat@b"])
    }

    @Test("a snapshot keeps the peer's token")
    func snapshot() throws {
        let state = try ClosedHost().net.state(0)
        #expect(state.clusters.table[ClusterName("b")]?.grant?.user == "b")
        #expect(try ReplicatedState(snapshotChunks: state.snapshotChunks()) == state)
    }
}
