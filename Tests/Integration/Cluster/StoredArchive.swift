import Foundation
import LiveCodecs
import Protocols

@testable import ParleyNodeBase

/// An unpacked archive of `Tests/Integration/Directories`. The README there describes the layout.
struct StoredArchive {
    struct BadLimits: Error {}

    private let path: String
    /// The state before the first entry, with the limits of the cluster that wrote the data.
    let empty: ReplicatedState

    init(unpackedAt path: String) throws {
        self.path = path
        guard let text = FileManager.default.contents(atPath: path + "/limits") else {
            empty = ReplicatedState()
            return
        }
        let numbers = String(decoding: text, as: UTF8.self).split(whereSeparator: \.isWhitespace)
            .compactMap { Int($0) }
        guard let checkpointEntries = numbers.first else { throw BadLimits() }
        var limits = StateLimits()
        for (field, number) in zip(StateLimits.fields, numbers.dropFirst()) {
            switch field {
            case let field as WritableKeyPath<StateLimits, Int>: limits[keyPath: field] = number
            case let field as WritableKeyPath<StateLimits, Interval>:
                limits[keyPath: field] = Interval(nanoseconds: Int64(number))
            default: throw BadLimits()
            }
        }
        empty = ReplicatedState(limits: limits, checkpointEntries: UInt64(checkpointEntries))
    }

    /// The names of its data directories and backups.
    func parts() throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: path).sorted().filter {
            $0.hasPrefix("backup")
                || FileManager.default.fileExists(atPath: "\(path)/\($0)/identity")
        }
    }

    func directory(_ part: String) throws -> StoredDirectory {
        var files: [String: [UInt8]] = [:]
        for name in try FileManager.default.contentsOfDirectory(atPath: "\(path)/\(part)")
        where name != "images" && name != "ballast" {
            files[name] = try bytes(of: "\(part)/\(name)")
        }
        return try StoredDirectory(files)
    }

    /// The state after the last entry of a part, with all blocks in memory.
    func replay(_ part: String) throws -> ReplicatedState {
        guard part.hasPrefix("backup") else { return try directory(part).replay(from: empty) }
        var reader = BackupReader(
            store: MemoryBlockStore(), limits: empty.limits,
            checkpointEntries: empty.checkpointEntries, hash: { sha256($0) })
        try reader.add(try bytes(of: part))
        guard reader.isComplete, reader.damagedImages.isEmpty else { throw BackupDefect.damaged }
        var state = try reader.state()
        guard state.services.loadAll(reader.store.read) else { throw BackupDefect.lacksBlocks }
        return state
    }

    private func bytes(of file: String) throws -> [UInt8] {
        Array(try Data(contentsOf: URL(fileURLWithPath: "\(path)/\(file)")))
    }
}
