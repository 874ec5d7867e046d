import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport

/// Replays what earlier releases have stored, and compares the results with theirs. A failure means
/// that users' data would open with another state. See `Tests/Integration/Directories/README.md`.
@Suite struct StoredStateTests {
    private static let archives = ["", "Releases/", "Backups/", "Simulated/", "Rules/"]
        .flatMap(OldDirectories.archives)

    /// By archive and part.
    private static let pins: [String: [String: String]] = {
        let text = String(decoding: contents(of: OldDirectories.path + "/Pins.txt"), as: UTF8.self)
        var pins: [String: [String: String]] = [:]
        for line in text.split(separator: "\n") where !line.hasPrefix("#") {
            let fields = line.split(separator: " ", maxSplits: 2).map(String.init)
            pins[fields[0], default: [:]][fields[1]] = fields[2]
        }
        return pins
    }()

    /// The part that names the last committed entry of three directories.
    private static let committed = "committed"

    private let directory = TemporaryDirectory()

    private func unpack(_ file: String) throws -> StoredArchive {
        _ = try OldDirectories.unpack(file, into: directory.path)
        return try StoredArchive(unpackedAt: directory.path)
    }

    @Test("no archive that has pins is missing")
    func archivesExist() {
        #expect(Self.pins.keys.sorted() == Self.archives.sorted())
    }

    @Test("each directory and backup replays to its pinned state", arguments: archives)
    func replay(file: String) throws {
        let archive = try unpack(file)
        let pins = Self.pins[file] ?? [:]
        let parts = try archive.parts()
        #expect(parts == pins.keys.filter { $0 != Self.committed }.sorted())
        for part in parts {
            let state = try archive.replay(part)
            let pin = try StatePin(state)
            #expect(pin.description == pins[part], "found: \(file) \(part) \(pin)")
            // A member that is behind may get a snapshot of an old version.
            let restored = try ReplicatedState(
                snapshotChunks: state.snapshotChunks(), limits: state.limits,
                checkpointEntries: state.checkpointEntries)
            #expect(try StatePin(restored) == pin, "the snapshot of \(part)")
        }
    }

    @Test(
        "three nodes, and any two of them, reach the pinned state and serve",
        arguments: Tier.choose(
            quick: ["Simulated/07.tgz", "Simulated/18-raised.tgz"],
            all: OldDirectories.archives(in: "Simulated/")))
    func open(file: String) throws {
        let pin = try #require(Self.pins[file]?[Self.committed])
        try open(unpack(file), expecting: pin)
    }

    /// Members of version 1 have equal states only from the first entry of a later release on.
    @Test(
        "three nodes of version 1, and any two of them, agree and serve",
        arguments: ["1.tgz", OldDirectories.federated])
    func openFirstVersion(file: String) throws {
        try open(unpack(file), expecting: nil)
    }

    private func open(_ archive: StoredArchive, expecting pin: String?) throws {
        let index = pin.flatMap { UInt64($0.prefix { $0 != " " }) }.map { LogIndex($0) }
        for nodes in [[1, 2, 3], [1, 2], [1, 3], [2, 3]] {
            var cluster = try StoredCluster(
                nodes.map { try archive.directory("node\($0)") }, empty: archive.empty,
                pinning: index)
            if let pin {
                let found = try cluster.pins().map(\.description)
                #expect(found == nodes.map { _ in pin }, "nodes \(nodes)")
            }
            try cluster.serve(atLeast: 28)
        }
    }
}
