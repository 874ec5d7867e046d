import LiveCodecs
import LiveRoutes
import Protocols
import Testing

@testable import ParleyQueues
@testable import SimulationSupport

private typealias Table = ServiceLog<Queues>

private let ids = "5e1f0c7a9b3d42e68c7d1a2b3c4d5e6f-1a2b3c4d5e6f7081"
private let parent = "00-\(ids)-01"
private let otherParent = "00-\(ids.dropLast())2-00"

private func trace(_ text: String = parent, state: String = "") -> TraceContext? {
    var trace = TraceContext(parent: text)
    trace?.state = state
    return trace
}

private func send(_ trace: TraceContext?, key: String = "") -> ServiceMessage {
    var message = NewMessage(Array("{}".utf8))
    message.trace = trace
    message.jobKey = key
    return .queue("a", .send(message))
}

extension ServiceLog<Queues> {
    fileprivate mutating func deliver(_ count: Int = 1) -> [Delivery] {
        let stored = ServiceMessage(
            Queues.self, "a", answer: receive(count) ?? .empty, toQuery: false)
        let answer = service.finalize(stored, at: stamp).answer(of: Queues.self)
        if case .received(let found)? = answer { return found }
        return []
    }
}

@Suite("Traces of jobs")
struct TraceTests {
    @Test("a traceparent of a later version is read as one of version 00 (W3C Trace Context)")
    func versions() {
        for text in [parent, "01-\(ids)-01", "cc-\(ids)-01-more"] {
            #expect(TraceContext(parent: text)?.parent == parent)
        }
    }

    @Test(
        "a malformed traceparent is no trace",
        arguments: [
            "", "00-\(ids)", "00-\(ids)-1", "00-\(ids)-0g", "\(parent)-more", "01-\(ids)-01x",
            "ff-\(ids)-01", "00_\(ids)-01", parent.uppercased(), "00-\(ids.dropLast())é-01",
            "00-00000000000000000000000000000000-1a2b3c4d5e6f7081-01",
            "00-5e1f0c7a9b3d42e68c7d1a2b3c4d5e6f-0000000000000000-01",
        ])
    func malformed(text: String) { #expect(TraceContext(parent: text) == nil) }

    @Test("a long tracestate loses whole entries, the large ones first")
    func states() {
        func entry(_ length: Int) -> String { "k=" + String(repeating: "v", count: length - 2) }
        #expect(trace(state: entry(512))?.state == entry(512))
        #expect(trace(state: "a=1,\(entry(505)),b=2")?.state == "a=1,b=2")
        let entries = [128, 128, 128, 125, 3].map(entry)
        let kept = entries.dropLast().joined(separator: ",")
        #expect(trace(state: entries.joined(separator: ","))?.state == kept)
        #expect(trace(state: "a=é")?.state == "")
    }

    @Test("a trace survives a retry, a snapshot and the time as a dead letter")
    func lifetime() throws {
        var table = Table()
        let sent = try #require(trace(state: "shop=1"))
        table.send("{}") { ($0.trace, $0.attempts, $0.jobKey) = (sent, 2, "k") }
        for attempt in 1...3 {
            table.service = try table.service.restored()
            let delivery = try #require(table.deliver().first)
            #expect(delivery.details?.trace == sent && delivery.details?.name == "k")
            _ = table.apply(.fail(delivery.receipt, JobFailure(delay: .zero)))
            if attempt == 2 { #expect(table.apply(.revive) == .revived(1)) }
        }
    }

    @Test("the packed jobs of a long queue keep their traces")
    func packed() {
        var table = Table()
        let sent = (0..<1_000).map { $0 % 3 == 0 ? nil : trace(state: "n=\($0)") }
        for trace in sent { table.send("{}") { $0.trace = trace } }
        #expect((0..<10).flatMap { _ in table.deliver(100) }.map { $0.details?.trace } == sent)
    }

    @Test("a trace counts toward the size of its job")
    func size() {
        func size(_ trace: TraceContext?) -> Int {
            var message = NewMessage(Array("{}".utf8))
            message.trace = trace
            return QueuedMessage(message, origin: nil, at: .zero).size.estimated
        }
        #expect(size(trace()) - size(nil) == 49)
        #expect(size(trace(state: "shop=1")) - size(trace()) == 6)
    }

    @Test("a send with another trace is the same request", arguments: ["", "k"])
    func identity(key: String) {
        for trace in [trace(), trace(otherParent, state: "a=1")] {
            #expect(Queues.identity(of: send(trace, key: key)) == send(nil, key: key))
            #expect(Queues.keyIdentity(of: send(trace, key: key)) == send(nil, key: key))
        }
    }

    @Test("a cluster of version 28 takes a job without its trace", arguments: [28, 29] as [UInt32])
    func rollingUpdate(version: UInt32) throws {
        var net = NodeNet.ready(1) { $0.versions = NodeConfiguration.oldestVersion...version }
        let client = net.connectClient(1)
        _ = try net.result(of: send(trace()), client).get()
        _ = try net.result(of: ServiceMessage(Batch([send(trace()), send(nil)])), client).get()
        var options = ReceiveOptions()
        options.count = 3
        let answer = try net.result(of: .queue("a", .receive(options)), client).get()
        guard case .received(let found)? = answer.answer(of: Queues.self) else {
            Issue.record("no job was delivered")
            return
        }
        let kept = version == 28 ? nil : trace()
        #expect(found.map { $0.details?.trace } == [kept, kept, nil])
    }

    // MARK: Over HTTP

    private func traces(_ path: String, _ body: String, _ headers: [(String, String)]) throws
        -> [TraceContext?]
    {
        var request = HTTPRequest(method: .post, target: path, body: Array(body.utf8))
        for (name, value) in headers { request.fields.append(name, value) }
        let routed = try #require(
            try ServiceRoutes.match(request, HTTPTarget(request.target), JSONReader()))
        let messages = routed.message.bulk?.items.compactMap(\.message) ?? [routed.message]
        return messages.flatMap { $0.batch?.commands ?? [$0] }.map {
            if case .send(let new)? = $0.command(to: Queues.self) { new.trace } else { nil }
        }
    }

    @Test("a send reads the header fields, and ignores those that are malformed")
    func headers() throws {
        func read(_ headers: (String, String)...) throws -> TraceContext? {
            try traces("/queue/a", "{}", headers)[0]
        }
        let state = ("tracestate", "a=1")
        #expect(
            try read(("Traceparent", parent), state, ("tracestate", "b=2"))
                == trace(state: "a=1,b=2"))
        #expect(try read(("traceparent", "none"), state) == nil)
        #expect(try read(("traceparent", parent), ("traceparent", otherParent)) == nil)
    }

    @Test("an operation without a trace gets that of its request", arguments: ["/batch", "/bulk"])
    func operations(path: String) throws {
        let operations = [#""traceparent": "\#(otherParent)""#, "", #""traceparent": 7"#].map {
            #"{"method": "POST", "path": "/queue/a", "body": {}, "headers": {\#($0)}}"#
        }
        let body = #"{"operations": [\#(operations.joined(separator: ","))]}"#
        let outer = trace(state: "a=1")
        #expect(
            try traces(path, body, [("traceparent", parent), ("tracestate", "a=1")])
                == [trace(otherParent), outer, outer])
        #expect(try traces(path, body, []) == [trace(otherParent), nil, nil])
    }
}
