import Protocols
import Testing

@testable import ParleyNodeBase
@testable import ParleyStorage
@testable import SimulationSupport

@Suite struct BlockLossTests {
    /// A state whose blocks hold four jobs each.
    private struct Fixture {
        var driver: StateDriver
        private let session: SessionID
        private var sequence: UInt64 = 0

        init() {
            var limits = StateLimits()
            limits.jobBlockBytes = 400
            driver = StateDriver(limits: limits)
            driver.setClusterVersion(NodeConfiguration.newestVersion)
            session = driver.openNode()
            for number in 0..<30 {
                var job = NewMessage([UInt8](repeating: UInt8(ascii: "1"), count: 100))
                if number == 1 { job.delay = .seconds(60) }
                if number > 1 { job.options.group = "g" }
                run(.service(.queue("q", .send(job))))
            }
            run(.service(.queue("q", .receive(ReceiveOptions()))))
        }

        @discardableResult
        mutating func run(_ operation: Operation) -> Outcome? {
            sequence += 1
            return driver.outcome(session, sequence, operation)
        }

        mutating func restoreFromSnapshot() throws {
            driver.state = try ReplicatedState(
                snapshotChunks: driver.state.snapshotChunks(), limits: driver.state.limits)
        }
    }

    @Test("active, delayed and grouped jobs of a lost block become dead letters on every member")
    func lostJobs() throws {
        var (fixture, restored) = (Fixture(), Fixture())
        try restored.restoreFromSnapshot()
        let loss = BlockLoss.payloads(block: 0)
        #expect("\(restored.driver.state.contents(of: loss))" == "4 jobs of queue q, from 1 to 4")
        // Operators at two nodes may give up the same block.
        for _ in 0..<2 {
            #expect(fixture.run(.giveUp(loss)) == .done)
            restored.run(.giveUp(loss))
        }
        try restored.restoreFromSnapshot()
        #expect(restored.driver.state.snapshotChunks() == fixture.driver.state.snapshotChunks())
        let queues = try #require(fixture.driver.state.services.state(of: Queues.self))
        #expect(queues.deadCount == 4)
        #expect(!queues.payloads.blocks.contains(0))
        let outcome = fixture.run(.service(.queue("q", .receive(ReceiveOptions()))))
        guard case .answered(let answer)? = outcome,
            case .received(let jobs) = try QueueAnswer(decoding: answer)
        else { throw DecodeError.malformed }
        #expect(jobs.map(\.receipt.message) == [5])
    }

    @Test("the messages of a repair survive their encoding, and truncated ones are refused")
    func codecs() throws {
        let block = DataBlock(key: 7, bytes: [1, 2, 3])
        let reference = BlockReference(
            .history(room: UniqueID(high: 1, low: 2)), number: 9, name: block.name)
        let reply = RepairReply(id: 4, copies: [block], lacks: [.init(name: block.name, end: 12)])
        let request = RepairRequest(id: 4, blocks: [reference])
        for message in [
            PeerMessage.storage(.repairRequest(request)), .storage(.repairReply(reply)),
        ] {
            let bytes = message.encoded()
            #expect(try PeerMessage(decoding: bytes) == message)
            for end in bytes.indices {
                #expect((try? PeerMessage(decoding: Array(bytes[..<end]))) == nil)
            }
        }
    }
}
