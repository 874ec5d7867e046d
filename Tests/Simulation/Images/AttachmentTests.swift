import Protocols
import SimNet
import Testing

@testable import ParleyImages
@testable import SimFuzzers
@testable import SimWorld
@testable import SimulationSupport

@Suite("Images: attachments, lists by owner and file names")
struct AttachmentTests {
    private let userRights = ["own-image*:", "image-by-id*:"]
    private let piece = ClientRequest.images(.piece([1, 2, 3], hash: imageHash(of: [1, 2, 3])))

    private func make(_ id: String, in room: UniqueID?, length: UInt64 = 3) -> ServiceMessage {
        let metadata = room.map { "parley-room " + Base64.encode(Array($0.description.utf8)) }
        return .image(
            id, .make(NewImage(length: length, name: "", metadata: metadata ?? "", at: wall(0))))
    }

    private func append(_ id: String) -> ClientRequest {
        .images(.append(id: id, at: 0, hasChecksum: false))
    }

    private func command(_ room: UniqueID, _ action: RoomCommand.Action) -> ServiceMessage {
        .room(room.description, RoomCommand(action, by: nil))
    }

    /// Creates a private room of ann and ben, and connects a moderator to the leader.
    private func createRoom(_ net: inout NodeNet) throws -> (UniqueID, moderator: ConnectionID) {
        let moderator = net.connectUser("op", at: net.leader, write: ["*"])
        let creation = RoomCommand(.create(description: "", users: ["ann", "ben"]), by: "op")
        let answer = try net.result(of: .room("r", creation), moderator, at: net.leader).get()
        guard case .room(let room)? = answer.roomAnswer else { throw RequestError.roomNotFound }
        return (room.creation.id, moderator)
    }

    @Test("tokens and rooms decide who may use an attachment", arguments: UInt64(0)..<4)
    func permissions(seed: UInt64) throws {
        try AttachmentFuzzer.run(steps: 100, Prng(seed: seed))
    }

    @Test("a follower that is behind applies the current list of a room's users")
    func laggingFollower() throws {
        var net = NodeNet.closed()
        let (room, moderator) = try createRoom(&net)
        let (leader, late) = (net.leader, net.followers[0])
        #expect(net.error(of: make("a", in: room, length: 0), moderator, at: leader) == nil)
        net.cuts = [(leader, late)]
        for action in [RoomCommand.Action.removeUser("ann"), .addUser("cy")] {
            #expect(net.error(of: command(room, action), moderator, at: leader) == nil)
        }
        #expect(net[late].state.room(room)?.lists("ann") == true)
        var requests: [(ConnectionID, RequestError?)] = []
        for (user, error) in [("ann", RequestError.forbidden), ("cy", nil)] {
            for message in [.images(.state, "a"), make(user, in: room)] {
                let client = net.connectUser(user, at: late, write: userRights)
                net.step(late, .request(client, .service(message, request: nil)))
                requests.append((client, error))
            }
        }
        net.heal()
        net.run(3_000)
        for (client, error) in requests {
            guard case .reply(let reply)? = net.received(late, client).first else {
                throw RequestError.outcomeUnknown
            }
            #expect(reply.reportedError == error)
        }
    }

    @Test("transfers in progress end when their user is removed from the room")
    func removalDuringTransfers() throws {
        var net = NodeNet.closed(1)
        let (room, moderator) = try createRoom(&net)
        let ann = net.connectUser("ann", write: userRights)
        for id in ["a", "b"] { #expect(net.error(of: make(id, in: room), ann) == nil) }
        for request in [append("a"), piece, .images(.finish), append("b")] {
            _ = net.send(1, ann, request)
        }
        let read = ClientRequest.images(.read(id: "a", offset: 0, count: 3))
        #expect(net.send(1, ann, read) == [.reply(.images(.bytes([1, 2, 3])))])
        #expect(net.error(of: command(room, .removeUser("ann")), moderator) == nil)
        for request in [read, piece] {
            #expect(net.send(1, ann, request) == [.reply(.images(.failed(.forbidden)))])
        }
    }

    @Test("a client of the framed protocol can neither attach an image nor continue an attachment")
    func frames() throws {
        var net = NodeNet.closed(1)
        let (room, moderator) = try createRoom(&net)
        #expect(net.error(of: make("a", in: room), moderator) == nil)
        let client = net.connectClient(1)
        net.step(1, .access(client, .forFrames, lasts: false))
        #expect(net.error(of: make("b", in: room), client) == .forbidden)
        #expect(net.send(1, client, append("a")) == [.reply(.images(.failed(.forbidden)))])
    }

    @Test("deleting a room ends its uploads, removes their files, and admits no new ones")
    func deletionDuringUpload() throws {
        var net = NodeNet.closed()
        let (room, moderator) = try createRoom(&net)
        let (ann, leader) = (net.connectUser("ann", write: userRights), net.leader)
        #expect(net.error(of: make("a", in: room, length: 9), ann) == nil)
        for request in [append("a"), piece] { _ = net.send(1, ann, request) }
        #expect(net.images.allSatisfy { $0.files.count == 1 })
        // Both are admitted while the room exists.
        let other = net.connectUser("op", at: leader, write: ["*"])
        net.step(leader, .request(moderator, .service(command(room, .deleteRoom), request: nil)))
        net.tickDue()
        let late = try net.result(of: make("b", in: room), other, at: leader).get()
        #expect(late.answer(of: Images.self) == .roomNotFound)
        #expect(net.send(1, ann, piece) == [.reply(.images(.notFound))])
        #expect(net.nodes.allSatisfy { $0.state.images.count == 0 })
        #expect(net.images.allSatisfy { $0.files.isEmpty })
    }

    @Test("the images of a deleted room disappear at once, and are removed in slices")
    func slices() throws {
        var net = NodeNet.closed(1) { $0.state.expiriesPerEntry = 2 }
        let (room, moderator) = try createRoom(&net)
        for id in ["a", "b", "c", "d", "e"] {
            #expect(net.error(of: make(id, in: room, length: 0), moderator) == nil)
        }
        #expect(net.error(of: make("plain", in: nil, length: 0), moderator) == nil)
        var state = net[1].state
        #expect(net.error(of: command(room, .deleteRoom), moderator) == nil)
        var (counts, effects) = ([Int](), [StateEffect]())
        while let entry = net[1].raft.log.entry(at: state.applied.index.next) {
            state.apply(entry, into: &effects)
            guard state.room(room) == nil else { continue }
            counts.append(state.images.count)
            #expect(state.images.answer(ImageLookup(.state), of: "e", at: .zero) == .absent)
            #expect(state.completeImages.map(\.id) == ["plain"])
            let restored = try ReplicatedState(
                snapshotChunks: state.snapshotChunks(), limits: state.limits)
            #expect(restored.images == state.images)
        }
        #expect(counts.starts(with: [6, 4, 2, 1]) && state.images.nextExpiry == nil)
    }

    @Test(
        "a download has its name (RFC 6266, appendix D; RFC 8187, 3.2)",
        arguments: [
            ("an example.txt", #"inline; filename="an example.txt""#),
            ("€ rates", #"attachment; filename="_ rates"; filename*=UTF-8''%E2%82%AC%20rates"#),
            ("%41'*.zip", #"attachment; filename="_41'*.zip"; filename*=UTF-8''%2541%27%2A.zip"#),
            (#"C:\dir/a\b.png"#, #"inline; filename="b.png""#),
            ("a\u{202E}gnp.exe", #"attachment; filename="agnp.exe""#),
            ("a.png\r\nX: 1", #"attachment; filename="a.pngX: 1""#),
            ("a/..", "attachment"),
        ])
    func disposition(name: String, expected: String) {
        let new = NewImage(length: 0, name: name, metadata: "", at: wall(0))
        let head = ImageView(new, offset: 0, tag: 0, left: nil).head(range: nil, known: nil).0
        #expect(head.fields["content-disposition"] == expected)
    }
}
