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
