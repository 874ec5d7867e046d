import Glibc
import LiveCodecs
import LiveLoop
import Protocols

/// The files of one node's recordings in a directory. Used by one thread at a time.
///
/// ## Overview
/// Each file is one part of a recording: `node1-000003-0002.rec` is part 2 of node 1's third
/// recording. The total size of a node's files is limited. The oldest recordings are deleted first,
/// each as a whole. If the current recording alone reaches the limit, it stops.
final class RecordingFiles {
    /// A new part begins after this many bytes.
    static let defaultPartLimit = 16 << 20
    /// The maximum number of recordings kept per node, including the new one.
    static let maxRecordings = 8

    /// The result of writing a block.
    enum Outcome: Equatable {
        case written
        /// The limit is reached, and the recording has ended.
        case full
        /// A write failed; nothing more is written.
        case failed(String)
    }

    private struct OlderRecording {
        var names: [String]
        var bytes: Int
    }

    private let directory: String
    private let stem: String
    private let id: UInt64
    private let limit: Int
    private let partLimit: Int
    private var older: [OlderRecording] = []
    private var descriptor: Int32 = -1
    private var part: UInt32 = 0
    private var partBytes = 0
    /// The size of this recording so far.
    private(set) var bytes = 0

    /// Creates the directory if necessary, and deletes the oldest recordings.
    init(
        directory: String, node: NodeID, id: UInt64, limit: Int,
        partLimit: Int = RecordingFiles.defaultPartLimit
    ) throws(SettingError) {
        self.directory = directory
        self.id = id
        self.limit = limit
        self.partLimit = partLimit
        guard mkdir(directory, 0o750) == 0 || errno == EEXIST else {
            throw SettingError(
                "RECORD=\(directory) cannot be created: \(errnoMessage(errno))")
        }
        let files = try Self.list(directory, node)
        var serial = 0
        for (name, recording, size) in files {
            if recording != serial || older.isEmpty {
                older.append(OlderRecording(names: [], bytes: 0))
            }
            serial = recording
            older[older.count - 1].names.append(name)
            older[older.count - 1].bytes += size
        }
        stem = "\(node)-" + String(serial + 1).zeroPadded(to: 6)
        while older.count >= Self.maxRecordings { removeOldest() }
        if let failure = openPart() { throw SettingError(failure) }
    }

    deinit { close() }

    /// The path of the part being written.
    var path: String { "\(directory)/\(stem)-\(String(part).zeroPadded(to: 4)).rec" }

    /// Seals a block and appends it.
    func seal(_ block: [UInt8]) -> Outcome {
        var block = block
        Recording.seal(&block)
        return append(block)
    }

    /// Appends a sealed block with one write.
    func append(_ block: [UInt8]) -> Outcome {
        guard descriptor >= 0 else { return .failed("the recording is closed") }
        while bytes + block.count + older.reduce(0, { $0 + $1.bytes }) > limit, !older.isEmpty {
            removeOldest()
        }
        guard bytes + block.count <= limit else {
            var number = ByteReader(block, in: 8..<16)
            _ = write(Recording.lastBlock(number: (try? number.fixed64()) ?? 0, .full))
            close()
            return .full
        }
        if partBytes >= partLimit {
            close()
            if let failure = openPart() { return .failed(failure) }
        }
        return write(block).map { .failed($0) } ?? .written
    }

    /// Closes the part without a sync, because recording must be cheap.
    func close() {
        if descriptor >= 0 { Glibc.close(descriptor) }
        descriptor = -1
    }

    private func openPart() -> String? {
        part += 1
        partBytes = 0
        descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_APPEND | O_CLOEXEC, 0o640)
        guard descriptor >= 0 else { return "\(path) cannot be created: \(errnoMessage(errno))" }
        return write(Recording.partHeader(recording: id, number: part))
    }

    private func write(_ content: [UInt8]) -> String? {
        let isWritten = content.withUnsafeBytes { bytes in
            transferAll(bytes.count) {
                Glibc.write(descriptor, bytes.baseAddress! + $0, bytes.count - $0)
            }
        }
        guard isWritten else {
            let failure = "\(path) cannot be written: \(errnoMessage(errno))"
            close()
            return failure
        }
        bytes += content.count
        partBytes += content.count
        return nil
    }

    private func removeOldest() {
        for name in older.removeFirst().names { unlink("\(directory)/\(name)") }
    }

    /// The node's files in the directory, sorted by recording, then by part.
    private static func list(
        _ directory: String, _ node: NodeID
    ) throws(SettingError) -> [(name: String, recording: Int, size: Int)] {
        guard let entries = listDirectory(directory) else {
            throw SettingError("RECORD=\(directory) cannot be read: \(errnoMessage(errno))")
        }
        var files: [(name: String, recording: Int, size: Int)] = []
        for (_, name) in entries {
            let words = name.split(separator: "-")
            guard words.count == 3, words[0] == "\(node)", name.hasSuffix(".rec"),
                let recording = Int(words[1])
            else { continue }
            var status = stat()
            guard stat("\(directory)/\(name)", &status) == 0 else { continue }
            files.append((name, recording, Int(status.st_size)))
        }
        return files.sorted { ($0.recording, $0.name) < ($1.recording, $1.name) }
    }
}
