import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport
@testable import ParleyLiveHost

/// Performs the effects that a request lists, and records its events.
private struct Puppet<Message: Equatable & Sendable>: HostMachine {
    enum Request: Equatable {
        case perform([HostEffect<Message, Bool>])
        case ignore
        case halt
    }

    typealias Response = Bool

    let files: SortedMap<String, [UInt8]>
    var events: [HostEvent<Message, Request>] = []
    var haltReason: String?

    init(_ start: HostStart) { files = start.files }

    mutating func step(
        _ event: HostEvent<Message, Request>, at now: Instant,
        into out: inout Outbox<HostEffect<Message, Bool>>
    ) {
        events.append(event)
        if case .request(_, .halt) = event { haltReason = "asked to" }
        guard case .request(let id, .perform(let effects)) = event else { return }
        for effect in effects { out.emit(effect) }
        out.emit(.respond(to: id, true))
        // The host must drop this one.
        out.emit(.respond(to: id, false))
    }

    var isLinked: Bool { events.contains { if case .linkUp = $0 { true } else { false } } }
    var hasRequest: Bool { events.contains { if case .request = $0 { true } else { false } } }
    var messages: [Message] {
        events.compactMap { if case .message(_, let message) = $0 { message } else { nil } }
    }
}

/// Encodes to no bytes, and only as `Wire`.
private struct EmptyMessage: Wire, Codable {
    init() {}
    init(from reader: inout ByteReader) throws(DecodeError) {}
    func write(to writer: inout ByteWriter) {}
    func encode(to encoder: any Encoder) throws { throw LiveFailure("Wire was not preferred") }
}

/// Only `Codable`, whereas `String` is `Wire` too.
private enum TextMessage: Codable, Equatable {
    case text(String)
    case number(Double)
}

private typealias TextHost = LiveHost<Puppet<TextMessage>>

@Suite("LiveHost")
struct LiveHostTests {
    private func startError(_ settings: HostSettings) -> String {
        #expect(throws: HostError.self) { try TextHost(settings) }?.description ?? ""
    }

    // MARK: Starting

    @Test("bad settings are explained before anything is created")
    func badSettings() {
        let group = HostGroup(hosts: 2)
        func error(_ change: (inout HostSettings) -> Void) -> String {
            var settings = group.settings(1)
            change(&settings)
            return startError(settings)
        }
        #expect(startError(group.settings(1, key: "")).hasPrefix("the key has 0 bytes"))
        #expect(startError(group.settings(1, key: "short")).hasPrefix("the key has 5 bytes"))
        for id in [-1, 0, 3] { #expect(error { $0.id = id }.hasPrefix("the ID is \(id)")) }
        #expect(error { $0.addresses = [] }.hasPrefix("there are 0 addresses"))
        #expect(error { $0.addresses[1] = "7001" }.hasPrefix("\"7001\" is not an address"))
        #expect(error { $0.addresses[1] = $0.addresses[0] }.hasPrefix("two hosts have"))
        #expect(error { $0.listenAddress = ":" }.hasPrefix("\":\" is not an address"))
        #expect(error { $0.directory = "" } == "the directory is not set")
        #expect(access(group.directory(1), F_OK) != 0)
    }

    @Test("settings come from variables, and do not print their key")
    func variables() throws {
        let variables = [
            "HOST_ID": "2", "HOST_ADDRESSES": "a:1, b:2", "HOST_DIRECTORY": "data",
            "HOST_KEY": HostGroup.key,
        ]
        let settings = try HostSettings { variables[$0] }
        #expect(settings.id == 2 && settings.addresses == ["a:1", "b:2"])
        #expect(!"\(settings)".contains(HostGroup.key))
        for name in variables.keys {
            let error = #expect(throws: HostError.self) {
                try HostSettings { $0 == name ? nil : variables[$0] }
            }
            #expect(error?.description.hasPrefix("\(name) is not set") == true)
        }
    }

    @Test("a start that fails says why, and releases the directory")
    func failedStart() async throws {
        let group = HostGroup(hosts: 2)
        let host = try TextHost(group.settings(1))
        #expect(startError(group.settings(1)).contains("is in use by process \(getpid())"))
        var settings = group.settings(2)
        settings.listenAddress = group.addresses[0]
        #expect(startError(settings).contains("is in use by another process"))
        #expect(
            throws: HostError.failed("the machine cannot start from \(group.directory(2)): damaged")
        ) { try TextHost(group.settings(2)) { _ in throw LiveFailure("damaged") } }
        try await TextHost(group.settings(2)).stop()
        await host.stop()
    }

    // MARK: Requests

    @Test("an unanswered request ends with its timeout, its task, or the host")
    func unanswered() async throws {
        let group = HostGroup(hosts: 1)
        let host = try TextHost(group.settings(1))
        let canceled = Task { try await host.request(.ignore, timeout: .seconds(600)) }
        try await host.waitUntil("the request arrives") { $0.hasRequest }
        canceled.cancel()
        await #expect(throws: CancellationError.self) { try await canceled.value }
        await #expect(throws: HostError.timedOut) {
            try await host.request(.ignore, timeout: .milliseconds(5))
        }
        let waiting = Task { try await host.wait() }
        waiting.cancel()
        await #expect(throws: CancellationError.self) { try await waiting.value }

        let pending = Task { try await host.request(.ignore, timeout: .seconds(600)) }
        try await host.waitUntil("the request arrives") { $0.events.count == 4 }
        await host.stop()
        await #expect(throws: HostError.stopped) { try await pending.value }
        await #expect(throws: HostError.stopped) { try await host.request(.ignore) }
        await #expect(throws: HostError.stopped) { try await host.inspect { $0.isLinked } }
        try await host.wait()
        await host.stop()
    }

    @Test("a host stops when its last reference is released")
    func released() async throws {
        let group = HostGroup(hosts: 2)
        let first = try TextHost(group.settings(1))
        var second: TextHost? = try TextHost(group.settings(2))
        try await second?.waitUntil("the link is up") { $0.isLinked }
        try await first.waitUntil("the link is up") { $0.isLinked }
        second = nil
        try await first.waitUntil("the link is down") { $0.events.contains(.linkDown(NodeID(2))) }
        await first.stop()
    }

    // MARK: Links

    @Test("a Wire message uses its own encoding, even an empty one")
    func wire() async throws {
        let group = HostGroup(hosts: 2)
        let hosts = try (1...2).map { try LiveHost<Puppet<EmptyMessage>>(group.settings($0)) }
        try await hosts[0].waitUntil("the link is up") { $0.isLinked }
        #expect(try await hosts[0].request(.perform([.send(to: NodeID(2), EmptyMessage())])))
        try await hosts[1].waitUntil("the message arrives") { $0.messages == [EmptyMessage()] }
        for host in hosts { await host.stop() }
    }

    @Test("a message that cannot be sent is logged, and later ones arrive")
    func dropped() async throws {
        let group = HostGroup(hosts: 2)
        let hosts = try (1...2).map { try TextHost(group.settings($0)) }
        try await hosts[0].waitUntil("the link is up") { $0.isLinked }
        _ = try await hosts[0].request(
            .perform([
                .send(to: NodeID(2), .text(String(repeating: "x", count: 8 << 20))),
                .send(to: NodeID(1), .text("to itself")), .send(to: NodeID(2), .number(.infinity)),
            ]), timeout: .seconds(60))
        try await group.waitForLog("message dropped: it is too large to=node2")
        try await group.waitForLog("message dropped: the receiver is not a peer to=node1")
        try await hosts[1].waitUntil("the last one arrives") { $0.messages == [.number(.infinity)] }
        for host in hosts { await host.stop() }
    }

    @Test("a message that does not decode is logged, and takes the link down")
    func undecodable() async throws {
        let group = HostGroup(hosts: 2)
        let sender = try LiveHost<Puppet<Double>>(group.settings(1))
        let receiver = try TextHost(group.settings(2))
        try await sender.waitUntil("the link is up") { $0.isLinked }
        _ = try await sender.request(.perform([.send(to: NodeID(2), 1.5)]))
        try await group.waitForLog("sends messages that this version does not know")
        #expect(
            try await receiver.inspect { Array($0.events.prefix(3)) }
                == [.start, .linkUp(NodeID(1)), .linkDown(NodeID(1))])
        await sender.stop()
        await receiver.stop()
    }

    @Test("a peer with another key is refused")
    func wrongKey() async throws {
        let group = HostGroup(hosts: 2)
        let hosts = try [group.settings(1), group.settings(2, key: "another key for this test")]
            .map { try TextHost($0) }
        try await group.waitForLog("the other side has another key")
        for host in hosts {
            #expect(try await host.inspect { $0.events } == [.start])
            await host.stop()
        }
    }

    @Test("a host that has the key but is not among the addresses is refused", .long)
    func stranger() async throws {
        let group = HostGroup(hosts: 2)
        var alone = group.settings(1)
        alone.addresses.removeLast()
        let hosts = try [alone, group.settings(2)].map { try TextHost($0) }
        try await group.waitForLog("node2 is not the member that was expected")
        #expect(try await hosts[0].inspect { $0.events } == [.start])
        for host in hosts { await host.stop() }
    }

    // MARK: Files

    @Test("stopping completes the pending file operations")
    func pendingWrites() async throws {
        let group = HostGroup(hosts: 1)
        var host = try TextHost(group.settings(1))
        let writes = (0..<20).map { FileOperation.append("file", [$0]) }
        _ = try await host.request(
            .perform(([.create("file")] + writes).map { .disk([$0, .sync("file")], token: 0) }))
        await host.stop()
        mkdir(group.directory(1) + "/lost+found", 0o700)
        host = try TextHost(group.settings(1))
        #expect(try await host.inspect { $0.files } == ["file": Array(0..<20)])
        await host.stop()
    }

    @Test("recovery rewrites and syncs each file, and syncs the directory")
    func recovery() throws {
        let root = TemporaryDirectory()
        let executor = try HostDirectory(path: root.path).executor
        try executor.perform([.create("a"), .append("a", [1, 2, 3]), .create("b")])
        executor.close()
        let directory = try HostDirectory(path: root.path)
        #expect(try directory.recover() == ["a": [1, 2, 3], "b": []])
        #expect(directory.executor.bytesWritten == 3 && directory.executor.syncs == 3)
    }

    @Test("a machine that halts fails the host")
    func halts() async throws {
        let group = HostGroup(hosts: 1)
        let host = try TextHost(group.settings(1))
        let error = await #expect(throws: HostError.self) { try await host.request(.halt) }
        #expect(error?.description == "the machine halts: asked to")
        await #expect(throws: try #require(error)) { try await host.wait() }
    }

    @Test("a full disk fails the host")
    func fullDisk() async throws {
        let group = HostGroup(hosts: 1)
        let host = try TextHost(group.settings(1))
        symlink("/dev/full", group.directory(1) + "/file")
        _ = try await host.request(.perform([.disk([.append("file", [1])], token: 1)]))
        let error = await #expect(throws: HostError.self) { try await host.wait() }
        #expect(error?.description.hasPrefix("disk full: write file in") == true)
        await #expect(throws: try #require(error)) { try await host.request(.ignore) }
        try await group.waitForLog("ERROR disk full")
    }

    @Test("a file outside the directory, or its lock, fails the host", arguments: ["../a", "lock"])
    func invalidName(_ name: String) async throws {
        let group = HostGroup(hosts: 1)
        let host = try TextHost(group.settings(1))
        let error = await #expect(throws: HostError.self) {
            try await host.request(.perform([.disk([.create(name)], token: 1)]))
        }
        #expect(error?.description.hasPrefix("the machine uses the file name \"\(name)\"") == true)
        #expect(access(group.directory(1) + "/../a", F_OK) != 0)
    }
}
