import Glibc
import LiveNet
import Protocols

/// Verifies the answer to `GET /backup` as it arrives, and writes it to a file. It keeps the
/// snapshot and the entries in memory, but not the chat history that follows them.
struct BackupDownload {
    private let file: UnsafeMutablePointer<FILE>
    private let path: String
    private(set) var backup = Backup().streamed
    /// The bytes of the section that is arriving.
    private var partial: [UInt8] = []
    /// The sections before the first block. A pipe gets them as late as possible, because the
    /// download cannot fail over once it has got anything.
    private var heldBack: [[UInt8]] = []
    private var hasWritten = false

    /// A `path` of `-` is a pipe.
    init(to file: UnsafeMutablePointer<FILE>, path: String) {
        (self.file, self.path) = (file, path)
    }

    /// Takes the next bytes. With `isFirst`, they begin the answer of another attempt.
    mutating func add(_ bytes: [UInt8], isFirst: Bool) throws(BackupCommand.BackupError) {
        if isFirst {
            guard !hasWritten || path != "-" && fseeko(file, 0, SEEK_SET) == 0 else {
                throw .init("the download of the backup broke off; try again")
            }
            self = BackupDownload(to: file, path: path)
        }
        partial += bytes
        var offset = 0
        defer { partial.removeFirst(offset) }
        while partial.count - offset >= Backup.Header.length {
            let start = offset + Backup.Header.length
            guard let header = Backup.Header(Array(partial[offset..<start])) else {
                throw Self.unusable(.malformed)
            }
            let end = start + header.length
            guard end <= partial.count else { return }
            do { try backup.add(header, Array(partial[start..<end])) } catch {
                throw Self.unusable(error)
            }
            heldBack.append(Array(partial[offset..<end]))
            if header.kind == .block || path != "-" { try flush() }
            offset = end
        }
    }

    /// Returns the state, and writes the rest if it is usable.
    mutating func finish() throws(BackupCommand.BackupError) -> ReplicatedState {
        guard partial.isEmpty else { throw Self.unusable(.truncated) }
        let state: ReplicatedState
        do { state = try backup.validatedState() } catch {
            throw .init("the received backup is unusable: \(error)")
        }
        try flush()
        return state
    }

    private mutating func flush() throws(BackupCommand.BackupError) {
        hasWritten = true
        for section in exchange(&heldBack, with: [])
        where fwrite(section, section.count, 1, file) != 1 {
            throw .init("\(path): \(String(cString: strerror(errno)))")
        }
    }

    private static func unusable(_ error: DecodeError) -> BackupCommand.BackupError {
        .init("the received backup is unusable: \(error)")
    }
}
