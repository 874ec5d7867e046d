import Glibc
import LiveServer
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport
@testable import ParleyNodeBase

/// `Tests/Integration/Directories` has a data directory for every format so far, each written by
/// the release that used it. `1.tgz` has those of all members of a version 1 cluster. Extending.md
/// explains how to add one.
enum OldDirectories {
    static let path = package + "/Tests/Integration/Directories"
    /// A federated cluster, with guests in its rooms and with users in rooms of the other cluster.
    static let federated = "1-federated.tgz"
    static let all = archives(in: "").filter { $0 != federated }
    /// The format of the previous release, which the changelog names, and all newer ones.
    static let recent: [String] = {
        let changelog = String(decoding: contents(of: package + "/CHANGELOG.md"), as: UTF8.self)
        let release = changelog.firstMatch(of: /\n## [\d.]+\n\n\*\*Cluster version (\d+)/)
        return all.filter { version(of: $0) >= release.flatMap { Int($0.1) } ?? 0 }
    }()

    /// - Parameter folder: Empty, or with a slash at its end. The results begin with it.
    static func archives(in folder: String) -> [String] {
        names(in: "\(path)/\(folder)", prefix: "").filter { $0.hasSuffix(".tgz") }.sorted()
            .map { folder + $0 }
    }

    static func version(of file: String) -> Int {
        file.split(separator: "/").last.flatMap { Int($0.prefix { $0.isNumber }) } ?? 0
    }

    /// Extracts `node1` and so on into `directory`, and returns the number of nodes.
    static func unpack(_ file: String, into directory: String) throws -> Int {
        try tar(["-xzf", "\(path)/\(file)", "-C", directory])
        return names(in: directory, prefix: "node").count
    }

    static func tar(_ arguments: [String]) throws {
        let log = TemporaryDirectory()
        defer { withExtendedLifetime(log) {} }
        let child = try ChildProcess(
            "/bin/tar", arguments, environment: ["PATH": "/usr/bin:/bin"],
            output: log.path + "/log")
        guard try child.waitForExit(within: 30) == .exited(0) else {
            throw LiveFailure(String(decoding: contents(of: log.path + "/log"), as: UTF8.self))
        }
    }

    static func expected(in file: String) -> DirectoryContents {
        DirectoryContents(version: version(of: file))
    }
}

extension Live {
    @Suite("data directories of earlier versions")
    struct Directories {
        @Test(
            "a cluster starts from them with all its data",
            arguments: Tier.choose(quick: OldDirectories.recent, all: OldDirectories.all))
        func open(file: String) throws {
            let cluster = try Cluster(file == "1.tgz" ? 3 : 1, starts: false)
            let count = try OldDirectories.unpack(file, into: cluster.directory.path)
            #expect(count == cluster.nodes.count)
            // Start them one by one, the nodes with the shortest logs first.
            for node in cluster.nodes.reversed() {
                try node.start()
                usleep(300_000)
            }
            try cluster.start()
            let expected = OldDirectories.expected(in: file)
            for node in cluster.nodes {
                let missing = try expected.missing(in: node)
                #expect(missing == [])
            }
            try cluster.waitUntilEqual()
            // The log has entries of both versions now.
            cluster.killAll()
            try cluster.start()
            for node in cluster.nodes {
                let missing = try expected.missing(in: node)
                #expect(missing == [])
            }
            try cluster.waitUntilEqual()
        }

        @Test("any two of three members start with all their data", .long, arguments: [1, 2, 3])
        func openPair(absent: Int) throws {
            let cluster = try Cluster(3, starts: false)
            #expect(try OldDirectories.unpack("1.tgz", into: cluster.directory.path) == 3)
            let pair = cluster.nodes.filter { $0.number != absent }
            for node in pair { try node.start() }
            for node in pair {
                try node.waitUntilReady()
                #expect(try OldDirectories.expected(in: "1.tgz").missing(in: node) == [])
                #expect(
                    try sendRequest("POST", node, "/cache/opened", #"{"data": 1}"#).status < 300)
            }
            try cluster.waitUntilEqual()
        }

        @Test(
            "a node starts from a restored backup with all its data", .long,
            arguments: OldDirectories.archives(in: "Backups/"))
        func restore(file: String) throws {
            let cluster = try Cluster(1, starts: false)
            let node = cluster.nodes[0]
            _ = try OldDirectories.unpack(file, into: cluster.directory.path)
            let (status, output) = try runToEnd(
                try program("parley"),
                ["restore", cluster.directory.path + "/backup", "--data-dir", node.dataDirectory])
            try #require(status == .exited(0), "\(output)")
            try cluster.start()
            #expect(try OldDirectories.expected(in: file).missing(in: node) == [])
        }

        @Test("a log of the previous version has a checkpoint, which opening it verifies")
        func checkpoint() throws {
            let directory = TemporaryDirectory()
            defer { withExtendedLifetime(directory) {} }
            _ = try OldDirectories.unpack("20-checkpoint.tgz", into: directory.path)
            let entries = try Storage.read(path: directory.path + "/node1").entries
            #expect(entries.contains { $0.kind == .checkpoint })
        }

        @Test("a new directory has all its data after a restart", .long)
        func write() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let version = node.statusValue("newest_version") ?? 1
            let contents = DirectoryContents(version: version)
            let kept = getenv("KEEP_DIRECTORY")
            try contents.write(to: node, withSnapshot: kept != nil && contents.hasServices)
            try node.terminate()
            if let path = kept {
                try OldDirectories.tar([
                    "--exclude=lock", "-czf", String(cString: path), "-C",
                    cluster.directory.path, "node1",
                ])
            }
            try node.startAndServe()
            let missing = try contents.missing(in: node)
            #expect(missing == [])
        }
    }
}

/// The migration of version 1 data, tested without starting a process.
@Suite struct FirstVersionTests {
    private let directory = TemporaryDirectory()

    private func durable(_ number: Int) throws -> DurableState {
        try Storage.read(path: "\(directory.path)/node\(number)")
    }

    private func configuration(_ number: UInt32) -> NodeConfiguration {
        NodeConfiguration(
            id: NodeID(number), members: (1...3).map { NodeID($0) }, incarnation: Incarnation(0),
            boot: Boot(9), seed: 1)
    }

    /// The state after these entries and the first command from a newer version.
    private func state(_ durable: DurableState, _ more: ArraySlice<Entry>) throws -> ReplicatedState
    {
        let opened = try FirstVersion.open(durable)
        var snapshot = opened.snapshot
        var state = try ReplicatedState(
            taking: &snapshot, keepsChunks: true, Services.empty, configuration(1))
        var effects = EntryEffects()
        for entry in opened.entries + more { state.apply(entry, into: &effects) }
        #expect(state.clusterVersion == FirstVersion.number)
        let command = Command(
            session: SessionID(0), sequence: 0, acknowledgedBelow: 0,
            operation: .openNodeSession(
                node: NodeID(1), incarnation: state.founders[0].incarnation, boot: Boot(1_000),
                at: WallTime(milliseconds: 0)))
        state.apply(
            Entry(
                index: state.applied.index.next, term: state.applied.term, stamp: state.stamp,
                kind: .command, payload: command.encoded()), into: &effects)
        return state
    }

    @Test(
        "members reach the same state from a snapshot and from the complete log",
        arguments: ["1.tgz", OldDirectories.federated])
    func equalStates(file: String) throws {
        #expect(try OldDirectories.unpack(file, into: directory.path) == 3)
        let (first, second, third) = (try durable(1), try durable(2), try durable(3))
        #expect(first.snapshot != nil && second.snapshot == nil && third.snapshot == nil)
        let last = try #require(third.entries.last?.index)
        let states = [
            try state(first, second.entries.filter { $0.index > first.entries.last!.index }[...]),
            try state(second, []), try state(third, second.entries[(last - LogIndex.zero)...]),
        ]
        #expect(states[0] == states[1] && states[1] == states[2])
        for state in states[1...] {
            #expect(state.snapshotChunks() == states[0].snapshotChunks())
            #expect(state.rollingDigest == states[0].rollingDigest)
            #expect(state.byteCount == states[0].byteCount)
        }
        #expect(states[0].clusterVersion == NodeConfiguration.foundingVersion)
        #expect(states[0].founders.count == 3)
        let messages = states[0].rooms.table.map(\.value.history.lastSequence)
        // The count includes the messages of guests from the other cluster.
        #expect(messages == (file == OldDirectories.federated ? [140] : [60, 60, 60]))
    }

    @Test("a recovery that is interrupted at any step loses no data")
    func interruptedRecovery() throws {
        _ = try OldDirectories.unpack("1.tgz", into: directory.path)
        for number in 1...3 {
            let path = "\(directory.path)/node\(number)"
            let original = try durable(number)
            var files = FileTable()
            for name in names(in: path, prefix: "") {
                files[name] = contents(of: "\(path)/\(name)")
            }
            let steps = try #require(try files.recovered()).operations
            for count in 0...steps.count {
                var partial = files
                for step in steps[..<count] { partial.perform(step) }
                let found = try #require(try partial.recovered()).durable
                #expect(found.snapshot == original.snapshot && found.entries == original.entries)
            }
        }
    }

    @Test("a node does not start if the old version has appended after a newer one")
    func oldEntriesAfterNew() throws {
        _ = try OldDirectories.unpack("1.tgz", into: directory.path)
        var durable = try durable(2)
        #expect(throws: Never.self) { try FirstVersion.open(durable) }
        let last = durable.entries[durable.entries.count - 1]
        let later = Command(
            session: SessionID(0), sequence: 0, acknowledgedBelow: 0, operation: .keepAlive)
        for payload in [later.encoded(), last.payload] {
            durable.entries.append(
                Entry(
                    index: durable.entries.last!.index.next, term: last.term, stamp: last.stamp,
                    kind: .command, payload: payload))
        }
        #expect(throws: StartRefusal.outdatedDirectory) {
            try FirstVersion.open(durable)
        }
    }
}

/// An in-memory directory.
private struct FileTable {
    private var bytes: [String: [UInt8]] = [:]

    subscript(name: String) -> [UInt8]? {
        get { bytes[name] }
        set { bytes[name] = newValue }
    }

    func recovered() throws -> RecoveryResult? {
        try DataDirectory.recover(names: bytes.keys.sorted(), read: { bytes[$0] })
    }

    mutating func perform(_ step: FileOperation) {
        switch step {
        case .create(let name): bytes[name] = []
        case .append(let name, let more): bytes[name, default: []] += more
        case .write(let name, let offset, let new):
            let length = bytes[name]?.count ?? 0
            bytes[name]?.replaceSubrange(offset..<min(offset + new.count, length), with: new)
        case .overwrite(let name, let new): bytes[name]?.replaceSubrange(..<new.count, with: new)
        case .truncate(let name, let length): bytes[name] = bytes[name].map { Array($0[..<length]) }
        case .punchHole(let name, let range):
            let length = bytes[name]?.count ?? 0
            for offset in range.clamped(to: 0..<length) { bytes[name]?[offset] = 0 }
        case .rename(let old, let new): bytes[new] = bytes.removeValue(forKey: old)
        case .delete(let name): bytes[name] = nil
        case .sync, .syncDirectory: break
        }
    }
}
