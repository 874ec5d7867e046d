import Protocols
import Testing

@testable import SimFuzzers

@Suite("Node: the creators of rooms")
struct CreatorTests {
    @Test(
        "the mode, the token and what others have done decide whether a creator deletes a room",
        arguments: UInt64(0)..<6)
    func deletion(seed: UInt64) throws {
        try CreatorFuzzer.run(rooms: 20, Prng(seed: seed))
    }
}
