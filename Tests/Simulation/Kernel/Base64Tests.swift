import Protocols
import Testing

@Suite("Base64")
struct Base64Tests {
    @Test("the examples are encoded as specified (RFC 4648, section 10)")
    func examples() {
        let expected = ["", "Zg==", "Zm8=", "Zm9v", "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy"]
        #expect((0...6).map { Base64.encode(Array("foobar".utf8.prefix($0))) } == expected)
    }

    @Test("any bytes survive a round trip, with and without padding")
    func roundTrip() {
        var prng = Prng(seed: 1)
        for count in 0..<100 {
            let bytes = (0..<count).map { _ in UInt8(prng.below(256)) }
            var text = [UInt8(ascii: "!")]
            Base64.append(bytes, to: &text)
            #expect(text.first == UInt8(ascii: "!"))
            #expect(Base64.decode(text.dropFirst()) == bytes)
            #expect(Base64.decode(text.dropFirst().filter { $0 != UInt8(ascii: "=") }) == bytes)
        }
    }

    @Test(
        "characters outside the alphabet are refused",
        arguments: ["Zm-v", "Zm_v", "Zm 9v", "Zm9\u{E9}"])
    func foreignCharacters(text: String) {
        #expect(Base64.decode(text.utf8) == nil)
    }
}
