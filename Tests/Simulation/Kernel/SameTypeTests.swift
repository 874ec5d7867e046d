import Protocols
import Testing

@Suite("Conversions to the same type")
struct SameTypeTests {
    @Test("a value is returned or changed, and its copies stay as they were")
    func conversions() {
        var names = ["ann"]
        let copy = identityCast(names, to: [String].self)
        modify(&names, as: [String].self) { $0.append("ben") }
        #expect(names == ["ann", "ben"])
        #expect(copy == ["ann"])
    }

    @Test("another type traps, even one of the same size")
    func otherType() async {
        await #expect(processExitsWith: .failure) { print(identityCast(1, to: UInt.self)) }
        await #expect(processExitsWith: .failure) {
            var number = 1
            modify(&number, as: UInt.self) { $0 += 1 }
        }
    }
}
