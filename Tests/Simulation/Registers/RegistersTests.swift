import Protocols
import Testing

@testable import SimulationSupport

@Suite("Registers")
struct RegistersTests {
    private static func apply(
        _ operation: RegisterOperation, to key: String, of registers: inout Registers
    ) throws -> RegisterAnswer? {
        var entry = applied()
        guard case .done(let answer) = try registers.apply(operation, to: key, &entry) else {
            return nil
        }
        return answer
    }

    @Test("registers stored in blocks behave like a dictionary", arguments: 1...6)
    func model(seed: UInt64) throws {
        var prng = Prng(seed: seed)
        var registers = Registers()
        var model: [String: RegisterValue] = [:]
        for _ in 0..<4_000 {
            let key = String(prng.below(600) &* 0x9E37_79B9, radix: 36)
            let length = prng.chance(1, in: 50) ? prng.int(in: 0..<65_000) : prng.int(in: 0..<900)
            let value = [UInt8](repeating: UInt8(prng.below(256)), count: length)
            let known = model[key] ?? RegisterValue()
            #expect(registers[key] == known)
            let expected = prng.chance(1, in: 9) ? known.version + 1 : known.version
            let answer = try Self.apply(
                prng.chance(1, in: 2)
                    ? .set(value: value) : .compareAndSet(expectedVersion: expected, value: value),
                to: key, of: &registers)
            if case .mismatch(let found) = answer {
                #expect(found == known && expected != known.version)
            } else {
                #expect(answer == .written(version: known.version + 1))
                model[key] = RegisterValue(value: value, version: known.version + 1)
            }
        }
        #expect(registers.blocks.count > 10)
        #expect(registers.blocks.allSatisfy { $0.value.bytes.count <= Snapshot.maximumChunk })
        for (key, value) in model { #expect(registers[key] == value) }
    }

    @Test("a value beyond the limit is refused, and changes nothing")
    func limit() throws {
        var registers = Registers()
        let largest = [UInt8](repeating: 1, count: Registers.registerLimit - 3)
        let written = try Self.apply(.set(value: largest), to: "key", of: &registers)
        #expect(written == .written(version: 1))
        let before = registers
        #expect(throws: Refusal.malformed) {
            try Self.apply(.set(value: largest + [1]), to: "key", of: &registers)
        }
        #expect(registers == before)
    }
}
