import COpenSSL

/// One block of a PEM file (RFC 7468), as OpenSSL reads it.
package struct PEMBlock {
    /// Why a file cannot be read. The raw value is phrased to follow its name.
    package enum Fault: String, Error {
        case notText = "has NUL bytes, as UTF-16 does: save it as PEM in UTF-8"
        case damaged =
            "is damaged: a PEM block must be complete, with its line breaks, and without indentation or quotes"
    }

    /// What follows `BEGIN`, such as `PUBLIC KEY`.
    package let label: String
    /// The block, and any text before it.
    package let bytes: [UInt8]

    /// The blocks of a file. OpenSSL would skip one that is indented or quoted as if it were a
    /// comment, and a chain would silently lack a certificate. So that is an error.
    package static func all(in file: [UInt8]) throws(Fault) -> [PEMBlock] {
        guard !file.isEmpty else { return [] }
        var blocks: [PEMBlock] = []
        withBIO(file) { source in
            var start = 0
            while let label = nextLabel(in: source) {
                let end = file.count - BIO_ctrl_pending(source)
                blocks.append(PEMBlock(label: label, bytes: Array(file[start..<end])))
                start = end
            }
        }
        // The error queue is per thread: a leftover error would fail an unrelated TLS connection.
        ERR_clear_error()
        guard blocks.count == file.ranges(of: Array("-----BEGIN ".utf8)).count else {
            throw .damaged
        }
        guard !blocks.isEmpty || !file.contains(0) else { throw .notText }
        return blocks
    }

    private static func nextLabel(in source: OpaquePointer?) -> String? {
        var label: UnsafeMutablePointer<CChar>?
        var header: UnsafeMutablePointer<CChar>?
        var data: UnsafeMutablePointer<UInt8>?
        var length = 0
        guard PEM_read_bio(source, &label, &header, &data, &length) == 1 else { return nil }
        defer {
            CRYPTO_free(label, nil, 0)
            CRYPTO_free(header, nil, 0)
            CRYPTO_clear_free(data, length, nil, 0)
        }
        return label.map { String(cString: $0) }
    }
}
