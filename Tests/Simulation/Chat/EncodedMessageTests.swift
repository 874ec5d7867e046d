import Protocols
import Testing

@testable import ParleyChat

@Suite("Messages and keys that stay encoded")
struct EncodedMessageTests {
    private let id = UniqueID(high: 1, low: 2)
    private let at = WallTime(milliseconds: -3)

    @Test("setting a field keeps the others", arguments: [0, 127, 128, 20_000])
    func fields(length: Int) {
        let text = String(repeating: "x", count: length)
        var message = ChatMessage(id: .minimum, sequence: 300, user: "u", content: "c", at: at)
        (message.id, message.user, message.content) = (id, text, text + "\u{E9}")
        var expected = ByteWriter()
        expected.write(fields: id, 300 as UInt64, text, text + "\u{E9}", at)
        #expect(message.encoded() == expected.bytes && message.user == text)
        var other = message
        other.content = text + "e\u{301}"
        #expect(other == message)
        other.content = text + "e"
        #expect(other != message)
    }

    @Test(
        "removing a key leaves the others of its block intact",
        arguments: 1...7 as ClosedRange<UInt64>)
    func keys(removed: UInt64) throws {
        let user = TextSlice("ann")
        func name(_ sequence: UInt64) -> TextSlice { TextSlice("m\(sequence << sequence)") }
        func table(of sequences: [UInt64]) -> MessageKeys {
            var keys = MessageKeys()
            keys.shrinkBlocks(to: 3)
            for sequence in sequences {
                let lookup = keys.find(user: user, clientMessageID: name(sequence))
                keys.insert(
                    KeyedMessage(id: id, sequence: sequence, at: at, stamp: .zero), user: user,
                    clientMessageID: name(sequence), after: lookup, limit: .max)
            }
            return keys
        }
        let all = [UInt64](1...7)
        var keys = table(of: all)
        let lookup = keys.find(user: user, clientMessageID: name(removed))
        keys.remove(try #require(lookup.message))
        let found = all.compactMap {
            keys.find(user: user, clientMessageID: name($0)).message?.sequence
        }
        #expect(found == all.filter { $0 != removed })
        #expect(keys == table(of: found))
    }
}
