/// A stand-in for SHA-256, because the simulator does not link a cryptography library.
package func imageHash(of bytes: [UInt8]) -> [UInt8] {
    var writer = ByteWriter(capacity: 32)
    var digest = Digest(UInt64(bytes.count))
    digest.combine(bytes)
    for _ in 0..<4 {
        writer.write(fixed64: digest.value)
        digest.combine(1)
    }
    return writer.bytes
}

/// The prefix of the IDs of the images that simulated clients upload.
let simulatedImagePrefix = "sim-"

/// False for an image whose bytes are unknown, such as one in a recording.
package func isSimulatedImage(_ id: String) -> Bool {
    id.utf8.starts(with: simulatedImagePrefix.utf8)
}

/// The ID without the number that each attempt of a repeated `POST` adds, as in `sim-4-7-a2`.
package func uploadName(of id: String) -> String {
    id.utf8.lastIndex(of: UInt8(ascii: "a")).map { String(id[..<$0]) } ?? id
}

/// The first bytes of a simulated image. They follow from its ID, so that any client can continue
/// an upload, and a checker can verify any file.
package func imageContent(of id: String, count: UInt64) -> [UInt8] {
    var digest = Digest()
    digest.combine(uploadName(of: id))
    var prng = Prng(seed: digest.value)
    var writer = ByteWriter(capacity: Int(count) + 8)
    while writer.bytes.count < count { writer.write(fixed64: prng.next()) }
    writer.bytes.removeLast(writer.bytes.count - Int(count))
    return writer.bytes
}
