import Protocols
import TestTiers
import Testing

@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Batches that need no rollback")
struct InfallibleBatchTests {
    /// A random command on one of a few keys, with numbers that are often valid.
    private func command(_ prng: inout Prng, _ numbers: [UInt64]) -> ServiceMessage {
        let key = ["a", "b", "c"][prng.int(in: 0..<3)]
        func number() -> UInt64 { numbers[prng.int(in: 0..<numbers.count)] }
        func condition() -> UInt64? { prng.chance(1, in: 2) ? nil : number() }
        let receipt = QueueReceipt(message: number(), delivery: number())
        let options = AcquireOptions(owner: "", isShared: false, lease: .seconds(9), wait: .zero)
        var message = NewMessage([1])
        message.limit = prng.chance(1, in: 2) ? 2 : 100
        let all: [ServiceMessage] = [
            .cache(key, .put([1], ifVersion: condition(), life: nil)),
            .cache(key, .remove(ifVersion: condition())),
            .queue(key, .send(message)), .queue(key, .receive(ReceiveOptions())),
            .queue(key, .acknowledge([receipt])), .queue(key, .giveBack(receipt, delay: .zero)),
            .queue(key, .extend(receipt, .seconds(1))), .queue(key, .purge), .queue(key, .revive),
            .lock(key, .acquire(options)), .lock(key, .renew(fence: number(), lease: .seconds(1))),
            .lock(key, .release(fence: condition())),
            ServiceMessage(Registers.self, key, command: .set(value: [1])),
            ServiceMessage(
                Registers.self, key, command: .compareAndSet(expectedVersion: number(), value: [1])),
        ]
        return all[prng.int(in: 0..<all.count)]
    }

    @Test("a command classified as infallible succeeds, whatever precedes it in the batch", .long)
    func infallibleCommandsSucceed() {
        var infallibleCount = 0
        for seed in 1...3_000 as ClosedRange<UInt64> {
            var prng = Prng(seed: seed)
            var services = Services.empty
            for index in 1...4 as ClosedRange<UInt64> {
                let before = services
                var entry = applied(index)
                var named: [ServiceKey] = []
                for _ in 0..<6 {
                    let command = command(&prng, [0, 1, 2, 3, 4])
                    let key = ServiceKey(command.service, TextKey(command.key))
                    let cannotFail = before.cannotFail(command, isFirst: !named.contains(key))
                    named.append(key)
                    let reply = try? services.apply(EncodedCommand(command), &entry)
                    guard cannotFail else { continue }
                    infallibleCount += 1
                    if case .done(_, isSuccess: true)? = reply { continue }
                    Issue.record("seed \(seed): \(command) was not done")
                    return
                }
            }
        }
        #expect(infallibleCount > 20_000)
    }
}
