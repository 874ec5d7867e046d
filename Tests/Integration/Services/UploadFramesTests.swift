import LiveCodecs
import LiveRoutes
import Protocols
import Testing

@Suite("framed image uploads")
struct UploadFramesTests {
    private let key = EncryptionKey(bytes: [UInt8](repeating: 7, count: 32))

    private func read(
        _ frames: UploadFrames, _ bytes: [UInt8], by count: Int
    ) throws -> [UploadMessage] {
        var messages: [UploadMessage] = []
        for start in stride(from: 0, to: bytes.count, by: count) {
            let part = Array(bytes[start..<min(start + count, bytes.count)])
            messages += try part.withUnsafeBytes { try frames.receive($0) }
        }
        return messages
    }

    private func request(_ image: [UInt8], separator: String) -> [UInt8] {
        let numbers = image.map(String.init).joined(separator: separator)
        return Array(
            """
            {"EncryptRequest": {"from": 0, "req_id": "3f2a", "user": "a \\"image_bytes\\":[1",
            "image_bytes": [\(numbers)], "client_addr": "10.0.0.9:7101"}}
            """.utf8)
    }

    @Test(
        "an image round-trips in any segmentation", arguments: [1, 7, 16, 1_000])
    func image(chunkSize: Int) throws {
        let image = (0...255).map { UInt8($0) } + [0, 10, 200]
        let frames = UploadFrames(key)
        let bytes =
            UploadFrames.sealed(Array("\"QueryLeader\"".utf8), with: key)
            + UploadFrames.sealed(request(image, separator: ", "), with: key)
            + UploadFrames.sealed(request([], separator: ","), with: key)
            + UploadFrames.sealed(Array("{\"Hello\":{\"from\":0}}".utf8), with: key)
        let messages = try read(frames, bytes, by: chunkSize)
        #expect(messages.count == 4)
        guard case .leaderQuery = messages[0], case .image(let first) = messages[1],
            case .image(let second) = messages[2], case .other = messages[3]
        else {
            Issue.record("\(messages)")
            return
        }
        #expect(first.bytes == image && first.id == "3f2a" && first.address == "10.0.0.9:7101")
        #expect(first.user == "a \"image_bytes\":[1")
        #expect(second.bytes.isEmpty)
        #expect(!frames.hasPartialFrame && frames.heldBytes == 0)
    }

    @Test("a wrong key, a modified byte, values over 255 and impossible lengths are refused")
    func refused() throws {
        let other = EncryptionKey(bytes: [UInt8](repeating: 8, count: 32))
        let valid = UploadFrames.sealed(request([1, 2, 3], separator: ","), with: key)
        var changed = valid
        changed[40] ^= 1
        for (frame, decryptionKey) in [(valid, other), (changed, key)] {
            #expect(throws: UploadFrameError.self) {
                try read(UploadFrames(decryptionKey), frame, by: 1_000)
            }
        }
        let large = UploadFrames.sealed(
            Array("{\"EncryptRequest\":{\"image_bytes\":[256]}}".utf8), with: key)
        #expect(throws: UploadFrameError.self) { try read(UploadFrames(key), large, by: 1_000) }
        for length in [[0, 0, 0, 5], [0xFF, 0, 0, 0]] as [[UInt8]] {
            #expect(throws: UploadFrameError.self) {
                try read(UploadFrames(key), length + [UInt8](repeating: 0, count: 20), by: 1_000)
            }
        }
    }
}
