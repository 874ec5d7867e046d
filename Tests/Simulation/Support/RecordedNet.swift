import Protocols

@testable import ParleyNodeBase

/// Three nodes on one clock with instant disks. Each is recorded as on a live node.
struct RecordedNet {
    struct Envelope {
        var from: Int
        var to: Int
        var message: PeerMessage
    }

    var nodes: [Node] = []
    var writers: [RecordingWriter] = []
    /// The completed blocks of each node's current recording.
    var blocks: [[[UInt8]]] = []
    var disks: [DurableState]
    var boots: [UInt64]
    var now = Instant(nanoseconds: 7_000_000_123)
    var inFlight: [Envelope] = []
    var rooms: [UniqueID] = []
    private var prng = Prng(seed: 42)

    init(snapshotLogBytes: Int = 4_096) {
        disks = (0..<3).map { _ in DurableState() }
        boots = [0, 0, 0]
        for index in 0..<3 {
            let made = start(index, snapshotLogBytes)
            nodes.append(made.0)
            writers.append(made.1)
            blocks.append(made.2)
        }
        connectAll()
    }

    private mutating func start(
        _ index: Int, _ snapshotLogBytes: Int
    ) -> (Node, RecordingWriter, [[UInt8]]) {
        boots[index] += 1
        var configuration = NodeConfiguration(
            id: node(UInt32(index + 1)), members: (1...3).map { node($0) },
            incarnation: Incarnation(UInt64(index) + 100), boot: Boot(boots[index]),
            seed: prng.next())
        configuration.limits.snapshotLogBytes = snapshotLogBytes
        guard let made = try? Node(configuration, durable: disks[index], now: now) else {
            preconditionFailure("node \(index + 1) does not start")
        }
        var writer = RecordingWriter(startingAt: now)
        var blocks: [[UInt8]] = []
        writer.writeStart(configuration, disks[index]) { blocks.append($0) }
        writer.writeStarted(made)
        blocks.append(writer.takeBlock())
        return (made, writer, blocks)
    }

    mutating func connectAll() {
        for a in 0..<3 { for b in 0..<3 where a != b { step(a, .peerUp(node(UInt32(b + 1)))) } }
    }

    mutating func restart(_ index: Int) {
        inFlight.removeAll { $0.from == index || $0.to == index }
        (nodes[index], writers[index], blocks[index]) = start(index, 4_096)
        step(index, .wallClock(WallTime(milliseconds: 1_000)))
        for other in 0..<3 where other != index {
            step(other, .peerDown(node(UInt32(index + 1))))
            step(other, .peerUp(node(UInt32(index + 1))))
            step(index, .peerUp(node(UInt32(other + 1))))
        }
    }

    mutating func step(_ index: Int, _ event: NodeEvent) {
        now = now + Interval(nanoseconds: Int64(prng.below(1_500)))
        var out = Outbox<NodeEffect>()
        writers[index].write(event, at: now)
        nodes[index].step(event, at: now, into: &out)
        writers[index].addEffects(out.effects)
        if writers[index].isCheckDue { writers[index].check(nodes[index]) }
        if prng.chance(1, in: 16) {
            writers[index].check(nodes[index])
            blocks[index].append(writers[index].takeBlock())
        }
        for effect in out.effects { perform(effect, index) }
    }

    private mutating func perform(_ effect: NodeEffect, _ index: Int) {
        switch effect {
        case .send(let to, let message):
            inFlight.append(Envelope(from: index, to: Int(to.rawValue) - 1, message: message))
        case .persist(let write, let token):
            disks[index].apply(write)
            step(index, .persisted(token))
        case .saveSnapshot(let snapshot, let token):
            disks[index].snapshot = snapshot
            disks[index].entries.removeAll { $0.index <= snapshot.point.index }
            step(index, .snapshotSaved(token))
        case .reply(_, .chat(.roomCreated(let room, _, _))): rooms.append(room.id)
        case .compactLog, .storage, .reply, .deliver, .close, .note, .halt, .call, .abandonCall,
            .imageFile:
            break
        }
    }

    mutating func run(_ milliseconds: Int64) {
        let end = now + .milliseconds(milliseconds)
        while now < end {
            now = now + .milliseconds(2)
            for index in 0..<3 {
                if let due = nodes[index].deadline, due <= now { step(index, .tick) }
            }
            let carried = inFlight
            inFlight = []
            for envelope in carried {
                step(envelope.to, .peer(node(UInt32(envelope.from + 1)), envelope.message))
            }
        }
    }

    /// The node's recording as a single part, with a final check. It has an end record only if
    /// `end` is given.
    func recording(_ index: Int, end: RecordingEnd? = nil) -> [UInt8] {
        var writer = writers[index]
        writer.fullCheck(nodes[index])
        if let end { writer.end(end) }
        return part(1, of: index, blocks[index] + [writer.takeBlock()])
    }

    func part(_ number: UInt32, of index: Int, _ blocks: [[UInt8]]) -> [UInt8] {
        let id = Recording.id(of: nodes[index].configuration)
        return blocks.reduce(into: Recording.partHeader(recording: id, number: number)) {
            var block = $1
            Recording.seal(&block)
            $0 += block
        }
    }

    /// A cluster after four rounds of chat and a restart of each node.
    static let played: RecordedNet = {
        var net = RecordedNet()
        net.run(3_000)
        let connections = (0..<3).map { ConnectionID(slot: UInt32($0), generation: 7) }
        for round in 0..<4 {
            for index in 0..<3 {
                net.step(index, .wallClock(WallTime(milliseconds: 1_000_000)))
                net.step(index, .connected(connections[index]))
                net.step(
                    index,
                    .request(
                        connections[index],
                        .chat(.createRoom(name: "room \(round)", creator: "ann", description: ""))))
            }
            net.run(300)
            for index in 0..<3 {
                let join = ClientRequest.chat(
                    .joinRoom(
                        room: net.rooms[round], user: "user \(index)", since: nil))
                net.step(index, .request(connections[index], join))
            }
            net.run(300)
            for number in 0..<12 {
                let index = number % 3
                net.step(
                    index,
                    .request(
                        connections[index],
                        .chat(
                            sendMessage(
                                net.rooms[round], "user \(index)", "content \(round) \(number)",
                                key: "\(round) \(number)"))))
                net.run(20)
            }
            for index in 0..<3 { net.step(index, .disconnected(connections[index])) }
            net.run(200)
            if round < 3 {
                net.restart(round)
                net.run(3_000)
            }
        }
        return net
    }()
}
