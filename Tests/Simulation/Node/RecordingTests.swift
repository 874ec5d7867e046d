import Protocols
import TestTiers
import Testing

@testable import ParleyNodeBase
@testable import SimulationSupport

/// Reads and replays parts; throws the first error.
private func replay(_ parts: [UInt8]...) throws -> (replay: Replay, reader: RecordingReader) {
    try replay(parts: parts)
}

private func replay(parts: [[UInt8]]) throws -> (replay: Replay, reader: RecordingReader) {
    var reader = RecordingReader()
    var result = Replay()
    for part in parts {
        try reader.open(part: part)
        while let item = try reader.next() { try result.apply(item) }
    }
    return (result, reader)
}

private func decode(_ bytes: [UInt8]) -> Result<NodeEvent, DecodeError> {
    do throws(DecodeError) {
        return .success(try NodeEvent(decoding: bytes))
    } catch {
        return .failure(error)
    }
}

@Suite("Recording and replaying a node")
struct RecordingTests {
    static let room = UniqueID(high: .max, low: 1)
    static let numbering = RequestNumbering(
        session: SessionID(.max), sequence: 1 << 40, acknowledgedBelow: 0)

    static let requests: [ClientRequest] = [
        .chat(.listRooms), .chat(.discoverRooms),
        .chat(.createRoom(name: "räum", creator: "", description: "日本")),
        .chat(.joinRoom(room: room, user: "ann", since: nil)),
        .chat(.joinRoom(room: room, user: "ann", since: 0)),
        .chat(.joinRoom(room: room, user: "ann", since: .max)),
        .chat(.leaveRoom(room: room, user: "ann")),
        .chat(.sendMessage(room: room, user: "ann", content: "\u{0}😀", clientMessageID: nil)),
        .chat(.sendMessage(room: room, user: "", content: "", clientMessageID: "")),
        .chat(.deleteRoom(room: room, user: "ann")),
        .openSession, .readRegister(key: "k"),
        .writeRegister(key: "k", .set(value: []), request: nil),
        .writeRegister(key: "", .set(value: [0, 255]), request: numbering),
        .writeRegister(
            key: "k", .compareAndSet(expectedVersion: .max, value: [1]), request: numbering),
        .writeRegister(key: "k", .compareAndSet(expectedVersion: 0, value: []), request: nil),
        .watch(.locks(.state, "a"), known: .max, wait: .seconds(1)),
        .images(.append(id: "a", at: .max, hasChecksum: false)),
        .images(.piece([1, 2], hash: [3])),
        .images(.finish),
        .images(.read(id: "", offset: 0, count: 7)),
    ]

    static let calls: [FederationCall] = [
        .heartbeat, .hostedRooms, .joinRoom(room: room, user: "", from: ClusterName("b")),
        .leaveRoom(room: room, user: "ann", from: ClusterName("")),
        .forwardMessage(room: room, user: "ann", content: "😀", from: ClusterName("b")),
        .messageBroadcast(room: room, message),
        .memberEventBroadcast(
            room: room,
            MemberEvent(
                kind: .left, user: "ann", memberCount: .min, reason: .inactive,
                at: WallTime(milliseconds: .min))),
        .memberDisconnected(
            room: room, user: "ann", from: ClusterName("b"), reason: .nodeUnreachable),
        .prepareDeletion(room: room, transaction: room, coordinator: ClusterName("b")),
        .commitDeletion(room: room, transaction: room, name: nil),
        .commitDeletion(room: room, transaction: room, name: ""),
        .rollbackDeletion(room: room, transaction: room),
    ]

    static let message = ChatMessage(
        id: room, sequence: .max, user: "ann", content: "", at: WallTime(milliseconds: 7))

    static let context = CallContext(
        caller: ClusterName("b"), stream: .max, number: 0, since: 3, clientMessageID: "k")

    static let results: [CallResult] = [
        .failed(wasSent: true), .failed(wasSent: false), .fault(code: .min, "why"),
        .answered(
            .heartbeat(
                HeartbeatAnswer(
                    name: ClusterName("b"), at: WallTime(milliseconds: 1),
                    understandsContext: true, visit: .max))),
        .answered(
            .hostedRooms([
                HostedRoom(
                    id: room, name: "n", description: "d", memberCount: 3,
                    host: ClusterName("b"), address: "http://b:9090")
            ])),
        .answered(
            .joined(
                HostedRoom(
                    id: room, name: "n", description: "d", memberCount: 3, host: ClusterName("b")),
                members: ["ann", ""], messages: [message])),
        .answered(.left), .answered(.forwarded(id: room, sequence: 9, at: message.at)),
        .answered(.received(true)), .answered(.vote(abort: nil)), .answered(.vote(abort: "no")),
        .answered(.finished), .answered(.refused(.notInRoom, "text")),
    ]

    static var events: [NodeEvent] {
        let connection = ConnectionID(slot: .max, generation: 3)
        let token = PersistToken(boot: Boot(.max), sequence: 1)
        return [
            .tick, .peerUp(node(.max)), .peerDown(node(0)), .persisted(token),
            .snapshotSaved(token), .connected(connection), .disconnected(connection),
            .backlog(connection, bytes: 0), .backlog(connection, bytes: .max),
            .backlog(connection, bytes: .min), .wallClock(WallTime(milliseconds: .min)),
            .wallClock(WallTime(milliseconds: .max)), .drain,
            .transfer(nil), .transfer(node(.max)), .found, .imageFile(1, .done),
            .timeZone("Europe/Berlin", tzif: [1, 2]),
            .storage(.snapshotWritten(.leader, bytes: 9)),
            .storage(.segmentClosed(highest: LogIndex(4))), .storage(.bootClaimed),
            .storage(.compacted(through: LogIndex(4))), .storage(.blocks(.written)),
            .storage(.blocks(.read([PeerCodecTests.block], damaged: [], for: node(2)))),
            .storage(.blocks(.missing([PeerCodecTests.block.name], ticket: 7))),
            .storage(.blocks(.surveyed(damaged: [PeerCodecTests.block.name], deadBytes: 7))),
            .storage(.blocks(.filesScanned(damaged: ["log-1"], bytes: 7, isLast: true))),
            .storage(.blocks(.scanned(damaged: [PeerCodecTests.block.name], isLast: true))),
            .storage(
                .entries([
                    Entry(
                        index: LogIndex(3), term: Term(2), stamp: .zero, kind: .command,
                        payload: [7])
                ])),
            .imageFile(0, .failed), .imageFile(0, .detached), .adoptImageDirectory,
            .imageFile(
                1,
                .inspected(
                    ImageDirectoryContents(
                        marks: [.init(cluster: ClusterID(.max), node: node(2), boot: Boot(7))],
                        images: ["a"], wasErased: true))),
            .imageFile(.max, .bytes([1], hash: [])),
            .imageFile(2, .names(["a", ""], unnamed: ["a"])),
        ] + calls.map { .request(connection, .chat(.call($0, CallContext()))) }
            + [.request(connection, .chat(.call(.heartbeat, context)))]
            + results.map { .called(CallID(.max), $0) } + requests.map { .request(connection, $0) }
            + PeerCodecTests.messages.map { .peer(node(2), $0) }
    }

    @Test("every event round-trips, alone and in a sequence")
    func roundTrip() throws {
        var writer = ByteWriter()
        for event in RecordingTests.events {
            #expect(decode(event.encoded()) == .success(event))
            event.write(to: &writer)
        }
        var reader = ByteReader(writer.bytes)
        for event in RecordingTests.events { #expect(try NodeEvent(from: &reader) == event) }
        #expect(reader.isAtEnd)
    }

    @Test("an event that is truncated, has trailing bytes or has another version is an error")
    func strict() {
        for event in RecordingTests.events {
            let bytes = event.encoded()
            // Long messages are truncated only near their start and end.
            for length in 0..<bytes.count where length < 300 || length > bytes.count - 20 {
                guard case .failure = decode(Array(bytes[..<length])) else {
                    Issue.record("\(event), cut to \(length)")
                    continue
                }
            }
            #expect(decode(bytes + [0]) == .failure(.trailingBytes))
            #expect(decode([NodeEvent.formVersion + 1] + bytes.dropFirst()) == .failure(.malformed))
        }
        #expect(decode([1, 0]) == .failure(.malformed))
        #expect(decode([1, 200]) == .failure(.malformed))
    }

    @Test("mutated bytes decode to an event or an error, and never trap", .long)
    func garbage() {
        var prng = Prng(seed: 8)
        let valid = RecordingTests.events.map { $0.encoded() }.filter { $0.count < 2_000 }
        for _ in 0..<200_000 {
            var bytes = valid[prng.int(in: 0..<valid.count)]
            for _ in 0...prng.int(in: 0..<3) {
                bytes[prng.int(in: 0..<bytes.count)] = UInt8(truncatingIfNeeded: prng.next())
            }
            if case .success(let event) = decode(bytes) { #expect(event.encoded() == bytes) }
        }
    }

    /// Gives each field a different value.
    private func fill<Group: FieldGroup>(_ group: inout Group, _ number: inout Int) {
        for field in Group.fields {
            number += 1
            switch field {
            case let field as WritableKeyPath<Group, Interval>:
                group[keyPath: field] = .milliseconds(Int64(number))
            case let field as WritableKeyPath<Group, Int>: group[keyPath: field] = number
            case let field as WritableKeyPath<Group, Bool>: group[keyPath: field].toggle()
            case let field as WritableKeyPath<Group, UInt64>:
                group[keyPath: field] = UInt64(number)
            case let field as WritableKeyPath<Group, HistoryLimits?>:
                group[keyPath: field] = HistoryLimits(count: number, bytes: 42, age: .seconds(43))
            default: Issue.record("\(field) is of an unknown type")
            }
        }
    }

    @Test("every field of a configuration round-trips")
    func configuration() throws {
        var configuration = NodeConfiguration(
            id: node(2), members: [node(1), node(2), node(.max)], incarnation: Incarnation(.max),
            boot: Boot(300), seed: 1 << 63)
        configuration.address = "a:1"
        configuration.federation.name = ClusterName("a")
        configuration.federation.peers = [ClusterName("b"), ClusterName("c")]
        var number = 0
        fill(&configuration.raft, &number)
        fill(&configuration.state, &number)
        fill(&configuration.limits, &number)
        fill(&configuration.federation, &number)
        configuration.versions = 3...31
        configuration.hasImages = true
        configuration.bootRecord = BootRecord(claimed: Boot(299), isOutdated: true)
        configuration.access = .closed
        configuration.followsAccessRecord = true
        var writer = ByteWriter()
        configuration.write(to: &writer)
        var reader = ByteReader(writer.bytes)
        #expect(try NodeConfiguration(from: &reader) == configuration)
        #expect(reader.isAtEnd)
        // A new field must be added to the recording format and to this test.
        #expect(Mirror(reflecting: configuration).children.count == 15)
        #expect(
            Mirror(reflecting: configuration.raft).children.count == RaftConfiguration.fields.count)
        #expect(Mirror(reflecting: configuration.state).children.count == StateLimits.fields.count)
        #expect(Mirror(reflecting: configuration.limits).children.count == NodeLimits.fields.count)
        // The names are written separately.
        let federation = FederationConfiguration.fields.count + 2
        #expect(Mirror(reflecting: configuration.federation).children.count == federation)
        for length in 0..<writer.bytes.count {
            var cut = ByteReader(Array(writer.bytes[..<length]))
            #expect(throws: DecodeError.self) { try NodeConfiguration(from: &cut) }
        }
    }

    @Test("effects that differ in one field have different digests")
    func effectDigests() {
        let connection = ConnectionID(slot: 1, generation: 1)
        let token = PersistToken(boot: Boot(1), sequence: 1)
        let newMessage = { (content: String) in
            ServerMessage.chat(
                .newMessage(
                    room: RecordingTests.room,
                    ChatMessage(
                        id: RecordingTests.room, sequence: 1, user: "ann", content: content,
                        at: WallTime(milliseconds: 1))))
        }
        let stamped = { (stamp: Int64) in
            LogWrite(entries: [
                Entry(
                    index: index(1), term: Term(1), stamp: ClusterTime(nanoseconds: stamp),
                    kind: .command, payload: [])
            ])
        }
        var effects: [NodeEffect] = [
            .persist(stamped(1), token), .persist(stamped(2), token), .persist(LogWrite(), token),
            .persist(LogWrite(hardState: HardState()), token),
            .persist(LogWrite(hardState: HardState(vote: node(0))), token),
            .persist(LogWrite(startAfter: .zero), token),
            .persist(LogWrite(), PersistToken(boot: Boot(2), sequence: 1)),
            .saveSnapshot(Snapshot(point: .zero, chunks: []), token),
            .saveSnapshot(Snapshot(point: .zero, chunks: [[]]), token),
            .compactLog(through: index(1)), .reply(connection, newMessage("a")),
            .reply(connection, newMessage("b")), .deliver([connection], newMessage("a")),
            .deliver([connection, connection], newMessage("a")), .deliver([], newMessage("a")),
            .close(connection, .tooSlow), .close(connection, .serviceRestart),
            .note(.diskStalled), .note(.clusterVersion(1)), .note(.clusterVersion(2)),
            .halt(.drained), .halt(.diverged(at: index(1))), .halt(.wiped(cluster: ClusterID(1))),
            .reply(
                connection,
                .chat(
                    .memberJoined(
                        room: RecordingTests.room, user: "a", memberCount: 1,
                        at: WallTime(milliseconds: 0)))),
            .reply(
                connection,
                .chat(
                    .memberJoined(
                        room: RecordingTests.room, user: "b", memberCount: 1,
                        at: WallTime(milliseconds: 0)))),
            .reply(connection, .failed(.notMember)), .reply(connection, .failed(.stateFull)),
            .reply(connection, .registerFailed(key: "a", .notMember)),
            .reply(connection, .registerFailed(key: "b", .notMember)),
            .note(.peerFaulty(node(1), .secondLeader)), .note(.peerFaulty(node(2), .secondLeader)),
            .note(.peerFaulty(node(1), .claimBeyondLog)),
            .note(.roomsTakenOver(from: node(1), count: 1)),
            .note(.roomsTakenOver(from: node(2), count: 1)),
            .note(.clusterAway(ClusterName("a"))), .note(.roomsTakenOver(from: node(1), count: 97)),
            .note(.repaired), .note(.entriesLost(after: .zero, through: .zero)),
            .note(.roomsTakenOver(from: node(1), count: 2)),
        ]
        effects += PeerCodecTests.messages.map { .send(node(1), $0) }
        effects.append(.send(node(2), PeerCodecTests.messages[0]))
        let values = effects.map { effect in
            var digest = Digest()
            effect.digest(into: &digest)
            return digest.value
        }
        #expect(Set(values).count == effects.count)
    }

    @Test("a replay reproduces the node, from an empty disk or from a snapshot and a log")
    func replays() throws {
        let net = RecordedNet.played
        #expect(net.nodes.contains { $0.raft.snapshot != nil })
        for index in 0..<3 {
            let (result, reader) = try replay(net.recording(index))
            #expect(result.node == net.nodes[index])
            #expect(result.steps == net.writers[index].steps)
            #expect(result.checkedAt == result.steps)
            #expect(result.end == nil)
            #expect(reader.tornBytes == 0)
            #expect(try replay(net.recording(index, end: .stopped)).replay.end == .stopped)
        }
    }

    @Test("a recording starts with the snapshot and the log")
    func startFromSnapshot() throws {
        var net = RecordedNet.played
        net.restart(0)
        let disk = net.disks[0]
        #expect(disk.snapshot != nil && !disk.entries.isEmpty)
        net.run(1_000)
        #expect(try replay(net.recording(0)).replay.node == net.nodes[0])
    }

    @Test("the parts of a recording must be complete and in order")
    func parts() throws {
        let net = RecordedNet.played
        var writer = net.writers[1]
        writer.fullCheck(net.nodes[1])
        let blocks = net.blocks[1] + [writer.takeBlock()]
        let third = blocks.count / 3
        let parts = [
            net.part(1, of: 1, Array(blocks[..<third])),
            net.part(2, of: 1, Array(blocks[third..<2 * third])),
            net.part(3, of: 1, Array(blocks[(2 * third)...])),
        ]
        #expect(try replay(parts: parts).replay.node == net.nodes[1])
        #expect(throws: RecordingError.partMissing(2)) { try replay(parts[0], parts[2]) }
        #expect(throws: RecordingError.partMissing(1)) { try replay(parts[1]) }
        let foreign = net.part(2, of: 2, [])
        #expect(throws: RecordingError.otherRecording) { try replay(parts[0], foreign) }
        // A block is missing between two parts.
        let short = net.part(1, of: 1, Array(blocks[..<(third - 1)]))
        #expect(throws: RecordingError.damaged(part: 2, offset: Recording.partHeaderLength)) {
            try replay(short, parts[1])
        }
        #expect(
            throws: RecordingError.damaged(
                part: 1, offset: parts[0].count - blocks[third - 1].count)
        ) {
            try replay(Array(parts[0].dropLast()), parts[1])
        }
    }

    @Test("a recording truncated by a crash replays up to that point", .long)
    func tornTail() throws {
        let net = RecordedNet.played
        let complete = net.recording(0)
        for dropped in stride(from: 1, to: complete.count - 2_000, by: 997) {
            let (result, reader) = try replay(Array(complete.dropLast(dropped)))
            #expect(reader.tornBytes > 0 || result.steps < net.writers[0].steps)
            #expect(result.steps <= net.writers[0].steps)
        }
        for length in 0..<Recording.partHeaderLength {
            #expect(throws: RecordingError.notARecording) { try replay(Array(complete[..<length])) }
        }
    }

    @Test("a flipped bit anywhere is detected", .long)
    func damage() throws {
        let complete = RecordedNet.played.recording(0)
        var prng = Prng(seed: 3)
        let firstLength = Recording.partHeaderLength * 8..<(Recording.partHeaderLength + 4) * 8
        let others = (0..<400).map { _ in prng.int(in: 0..<complete.count * 8) }
        for bit in Array(firstLength) + others {
            var bytes = complete
            bytes[bit / 8] ^= 1 << UInt8(bit % 8)
            #expect(throws: RecordingError.self, "bit \(bit)") { try replay(bytes) }
        }
    }

    @Test("a modified event with a valid checksum is detected by its effects", .long)
    func divergence() throws {
        let net = RecordedNet.played
        let text = Array("content 3 4".utf8)
        var blocks = net.blocks[1]
        let number = try #require(blocks.lastIndex { find(text, in: $0) != nil })
        let index = try #require(find(text, in: blocks[number]))
        blocks[number][index] ^= 1
        do {
            _ = try replay(net.part(1, of: 1, blocks))
            Issue.record("not found")
        } catch let error as ReplayError {
            guard case .diverged(_, .effects, _, _) = error else {
                Issue.record("\(error)")
                return
            }
        }
    }

    @Test("records in an impossible order are an error")
    func order() {
        let net = RecordedNet.played
        var out = Replay()
        #expect(throws: ReplayError.outOfOrder(after: 0)) {
            try out.apply(.event(.tick, at: .zero, effects: 0))
        }
        var started = Replay()
        #expect(throws: ReplayError.outOfOrder(after: 0)) {
            try started.apply(.configuration(net.nodes[0].configuration, now: .zero))
            try started.apply(
                .durable(HardState(), mayLackTail: false, snapshot: nil, chunks: 0, entries: 1))
            try started.apply(.started(digest: 0))
        }
        var gap = Replay()
        #expect(throws: ReplayError.outOfOrder(after: 0)) {
            try gap.apply(.configuration(net.nodes[0].configuration, now: .zero))
            try gap.apply(
                .durable(HardState(), mayLackTail: false, snapshot: nil, chunks: 0, entries: 1))
            try gap.apply(.entry(entry(2, 1)))
        }
    }

    @Test("a full recording has an end record instead of its next block")
    func full() throws {
        let net = RecordedNet.played
        let blocks = Array(net.blocks[2][..<(net.blocks[2].count / 2)])
        let end = Recording.lastBlock(number: UInt64(blocks.count), .full)
        let (result, _) = try replay(net.part(1, of: 2, blocks) + end)
        #expect(result.end == .full)
        #expect(result.checkedAt == result.steps)
    }

    private func find(_ text: [UInt8], in bytes: [UInt8]) -> Int? {
        guard bytes.count >= text.count else { return nil }
        return (0...bytes.count - text.count).first { bytes[$0...].starts(with: text) }
    }
}
