import Protocols
import Testing

@testable import ParleyNodeBase

@Suite("The table of pending commands")
struct PendingCommandsTests {
    @Test(
        "it behaves like an ordered map, with gaps and commands that linger", arguments: 0..<8)
    func model(seed: Int) {
        var prng = Prng(seed: UInt64(seed))
        var (table, model) = (PendingCommands(), OrderedMap<UInt64, PendingCommand>())
        var (last, differences) = (UInt64(0), 0)
        for _ in 0..<4_000 {
            if model.count < 2 || Int(prng.below(40)) >= model.count {
                last += prng.below(4) == 0 ? 3 : 1
                let command = PendingCommand(
                    operation: .keepAlive, work: Int(last), deadline: .zero)
                table.append(command, number: last)
                model[last] = command
            } else {
                // With an odd seed, the first command stays.
                let numbers = Array(model.map(\.key).dropFirst(seed % 2))
                let number = numbers[
                    prng.below(3) == 0 ? Int(prng.below(UInt64(numbers.count))) : 0]
                if table.remove(existing: number) != model.removeValue(forKey: number) {
                    differences += 1
                }
            }
            let probe = UInt64(max(0, Int(last) + 2 - Int(prng.below(60))))
            let next = model.first { $0.key > probe }?.key
            if table[probe] != model[probe] || table.number(after: probe) != next
                || table.last?.key != model.lastKey
            {
                differences += 1
            }
        }
        #expect(differences == 0)
        #expect(table.map(\.key) == model.map(\.key))
        for (number, command) in model {
            let removed = table.remove(existing: number)
            #expect(removed == command)
        }
        #expect(table == PendingCommands())
    }
}
