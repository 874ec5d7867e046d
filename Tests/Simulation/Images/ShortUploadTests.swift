import Protocols
import SimNet
import Testing

@testable import SimWorld
@testable import SimulationSupport

@Suite("Images: uploads in one request")
struct ShortUploadTests {
    private let new = NewImage(
        length: 100, name: "a.png", metadata: "", at: WallTime(milliseconds: 0))

    private func begin(_ id: String, key: String? = nil) -> ClientRequest {
        let command = ServiceMessage.image(id, .begin(new))
        return .service(
            key.map { ServiceMessage(Batch([command], key: $0)) } ?? command, request: nil)
    }

    private func answer(_ received: [NodeNet.Received]) -> ServiceMessage? {
        guard case .reply(.answered(let answer))? = received.first else { return nil }
        return if case .done(let answers)? = answer.batchAnswer { answers[0] } else { answer }
    }

    /// The image commands in the log of node 1, by entry.
    private func entries(_ net: NodeNet, after start: LogIndex) -> [[ImageCommand]] {
        (start.rawValue + 1...net[1].state.applied.index.rawValue).map { index in
            Command.all(in: net[1].raft.log.entry(at: LogIndex(index))?.payload ?? []).compactMap {
                guard case .service(let message) = $0.operation else { return nil }
                return message.command(to: Images.self)
            }
        }.filter { !$0.isEmpty }
    }

    @Test("an upload takes two entries, and the slowest member reports several images in one")
    func entryCount() {
        var net = NodeNet.ready(3) { $0.limits.commandsPerEntry = 64 }
        let (client, start) = (net.connectClient(1), net[1].state.applied.index)
        let ids = ["a", "b", "c", "d"]
        for id in ids {
            let begun = answer(net.send(1, client, begin(id), for: 10))?.answer(of: Images.self)
            guard case .taken(let lease)? = begun else {
                Issue.record("\(id) got no lease")
                return
            }
            _ = net.send(
                1, client, .images(.appendFirst(id: id, lease, hasChecksum: false)), for: 1)
            // The node computes the hash.
            _ = net.send(1, client, .images(.piece(NodeNet.imageBytes, hash: [])), for: 10)
            #expect(
                net.send(1, client, .images(.finish), for: 10)
                    == [.reply(.images(.safe(100, isComplete: true)))])
        }
        net.run(1_000)
        #expect(ids.allSatisfy { net[1].state.images[$0]?.holders.values == [100, 100, 100] })
        #expect(net[1].state.images["a"]?.pieces[0].hash == imageHash(of: NodeNet.imageBytes))
        let logged = entries(net, after: start)
        let holds = logged.filter { if case .hold = $0[0] { true } else { false } }
        #expect(logged.count - holds.count == 2 * ids.count && holds.count <= 2)
    }

    @Test("a member whose disk is behind fetches nothing when the next request takes a lease")
    func slowMember() {
        var net = NodeNet.ready()
        let client = net.connectClient(1)
        _ = net.send(1, client, begin("a"))
        net.slowDisk = 3
        for range in [0..<50, 50..<100] {
            let append = ImageRequest.append(
                id: "a", at: UInt64(range.lowerBound), hasChecksum: false)
            let bytes = Array(NodeNet.imageBytes[range])
            for request in [append, .piece(bytes, hash: imageHash(of: bytes)), .finish] {
                _ = net.send(1, client, .images(request))
            }
        }
        net.finishWrites()
        net.run(1_000)
        #expect(net.hasIntactImage("a", on: [1, 2, 3]) && !net.marks.contains(.imagePieceFetched))
    }

    @Test("a repetition with the same key gets the first image, at any node")
    func repetition() {
        var net = NodeNet.ready()
        let first = answer(net.send(1, net.connectClient(1), begin("a", key: "k")))
        let second = answer(net.send(2, net.connectClient(2), begin("b", key: "k")))
        #expect(first?.key == "a" && second == first && net[3].state.images.count == 1)
    }

    @Test("a repetition needs no room in the quota")
    func repetitionNearQuota() {
        var net = NodeNet.ready(1) { $0.limits.imageQuota = 150 }
        let client = net.connectClient(1)
        #expect(answer(net.send(1, client, begin("a", key: "k")))?.key == "a")
        let bytes = [UInt8](repeating: 7, count: 90)
        _ = net.send(1, client, .images(.append(id: "a", at: 0, hasChecksum: false)))
        _ = net.send(1, client, .images(.piece(bytes, hash: imageHash(of: bytes))))
        _ = net.send(1, client, .images(.finish))
        #expect(answer(net.send(1, client, begin("b", key: "k")))?.key == "a")
        #expect(answer(net.send(1, client, begin("c", key: "other"))) == nil)
    }

    @Test("large uploads with keys reserve nothing of the disks before their bytes arrive")
    func diskQuota() {
        var net = NodeNet.ready(1)
        var usage = DiskUsage(capacity: 100 << 20, free: 100 << 20)
        usage.holdsImages = true
        net.step(1, .diskUsage(usage))
        let large = NewImage(length: 40 << 20, name: "", metadata: "", at: new.at)
        for id in ["a", "b", "c", "d"] {
            let batch = ServiceMessage(Batch([.image(id, .begin(large))], key: id))
            net.step(1, .request(net.connectClient(1), .service(batch, request: nil)))
        }
        net.run(100)
        #expect(net[1].state.images.count == 4 && net[1].state.images.space.reserved == 0)
    }
}
