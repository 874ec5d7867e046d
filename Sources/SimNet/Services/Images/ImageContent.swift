// The bytes of simulated images, as pure functions of their IDs.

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

/// False for an image whose bytes are unknown, because no simulated client has uploaded it.
package func isSimulatedImage(_ id: String) -> Bool {
    id.utf8.starts(with: simulatedImagePrefix.utf8)
}

/// The ID without what each attempt of a repeated `POST` adds, as in `sim-4-7-a2`. See `PostAttempt`.
package func uploadName(of id: String) -> String {
    id.utf8.lastIndex(of: UInt8(ascii: "a")).map { String(id[..<$0]) } ?? id
}

/// True for a simulated image that a `POST` with an idempotency key has created.
package func isPostedImage(_ id: String) -> Bool { id.utf8.contains(UInt8(ascii: "a")) }

/// One attempt of a `POST` with an idempotency key. The letters at the end of its ID describe it.
package struct PostAttempt: Equatable, Sendable {
    /// The most bytes that travel with a `POST`.
    static let maxBody: UInt64 = 300

    let id: String

    package init(id: String) { self.id = id }

    init(of upload: String, number: Int, isOther: Bool, isEmpty: Bool, hasChecksum: Bool) {
        id =
            "\(upload)-a\(number)\(isOther ? "o" : "")\(isEmpty ? "e" : "")\(hasChecksum ? "c" : "")"
    }

    /// It has the other file.
    var isOther: Bool { id.utf8.contains(UInt8(ascii: "o")) }
    /// It has no body, like the repetitions of the libraries.
    var isEmpty: Bool { id.utf8.contains(UInt8(ascii: "e")) }
    package var hasChecksum: Bool { id.utf8.contains(UInt8(ascii: "c")) }

    package func body(of length: UInt64) -> [UInt8] {
        imageContent(of: id, count: isEmpty ? 0 : min(length, Self.maxBody), isOther: isOther)
    }
}

/// The offset from which the two files of an upload differ in every byte. For half of the uploads it
/// is 0, and it always lies within the body of a `POST`.
package func firstDifference(of id: String) -> Int {
    var digest = Digest(1)
    digest.combine(uploadName(of: id))
    var prng = Prng(seed: digest.value)
    return prng.chance(1, in: 2) ? 0 : prng.int(in: 0..<Int(PostAttempt.maxBody))
}

/// The first bytes of a simulated image. They follow from its ID, so that any client can continue
/// an upload, and a checker can verify any file.
///
/// - Parameter isOther: Selects a second file, which some attempts of a `POST` send instead.
package func imageContent(of id: String, count: UInt64, isOther: Bool = false) -> [UInt8] {
    var digest = Digest()
    digest.combine(uploadName(of: id))
    var prng = Prng(seed: digest.value)
    var writer = ByteWriter(capacity: Int(count) + 8)
    while writer.bytes.count < count { writer.write(fixed64: prng.next()) }
    writer.bytes.removeLast(writer.bytes.count - Int(count))
    guard isOther else { return writer.bytes }
    let start = firstDifference(of: id)
    return writer.bytes.enumerated().map { $0.offset < start ? $0.element : $0.element ^ 0x80 }
}
