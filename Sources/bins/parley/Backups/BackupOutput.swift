import LiveCodecs
import Protocols
import Glibc

/// Writes a backup to a file or pipe, and verifies it as a restore would.
struct BackupOutput {
    private let file: Int32
    /// `-` is a pipe.
    private let path: String
    private(set) var reader = BackupReader(store: ScratchBlocks(), hash: { sha256($0) })
    /// The bytes before the first block. A pipe gets them as late as possible, because the download
    /// cannot fail over once it has got anything.
    private var heldBack: [[UInt8]] = []
    /// The length and the CRC of what has been written.
    private var length = 0
    private var checksum: UInt32 = 0

    init(to file: Int32, path: String) {
        self.file = file
        self.path = path
    }

    mutating func add(_ bytes: [UInt8]) throws {
        try reader.add(bytes)
        heldBack.append(bytes)
        guard path != "-" || reader.isPastEntries else { return }
        for bytes in exchange(&heldBack, with: []) {
            try BackupFiles.write(bytes, to: file, path)
            length += bytes.count
            checksum = CRC32C.extend(checksum, bytes, in: bytes.indices)
        }
    }

    /// Fails unless the medium has what was written. A pipe cannot be read back.
    func verifyStored() throws(BackupError) {
        guard path != "-" else { return }
        guard lseek(file, 0, SEEK_SET) == 0 else { throw BackupError(at: path) }
        var found = (length: 0, checksum: UInt32(0))
        while true {
            guard let bytes = BackupFiles.storedChunk(of: file) else { throw BackupError(at: path) }
            if bytes.isEmpty { break }
            found.length += bytes.count
            found.checksum = CRC32C.extend(found.checksum, bytes, in: bytes.indices)
        }
        guard found == (length, checksum) else {
            throw BackupError("\(path): the disk does not return what was written to it")
        }
    }

    mutating func state() throws -> ReplicatedState { try reader.state() }

    /// Discards what was added after `earlier`. That fails if a pipe has got any of it.
    mutating func rewind(to earlier: BackupOutput, because reason: String) throws {
        let end = earlier.length
        guard
            length == end
                || path != "-" && ftruncate(file, end) == 0 && lseek(file, end, SEEK_SET) == end
        else { throw BackupError("\(reason); try again") }
        self = earlier
    }
}
