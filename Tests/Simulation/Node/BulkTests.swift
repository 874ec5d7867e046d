import LiveCodecs
import LiveRoutes
import Protocols
import Testing

@testable import SimulationSupport

private func send(_ size: Int = 0, to queue: String = "jobs") -> ServiceMessage {
    let text = String(repeating: "x", count: size)
    return .queue(queue, .send(NewMessage(Array("{\"data\":\"\(text)\"}".utf8))))
}

private func put(_ key: String, size: Int = 1, ifVersion: UInt64? = nil) -> ServiceMessage {
    let value = [0x22] + [UInt8](repeating: 0x78, count: size) + [0x22]
    return .cache(key, .put(value, ifVersion: ifVersion, life: nil))
}

private func acquire(_ name: String, wait: Interval = .zero) -> ServiceMessage {
    .lock(
        name, .acquire(AcquireOptions(owner: "", isShared: false, lease: .seconds(60), wait: wait)))
}

private let receive = ServiceMessage.queue("jobs", .receive(ReceiveOptions()))

private func keyed(_ command: ServiceMessage, _ key: String) -> ServiceMessage {
    ServiceMessage(Batch([command], key: key))
}

private func bulk(_ operations: [ServiceMessage]) -> ServiceMessage {
    ServiceMessage(Bulk(operations.map(Bulk.Item.message)))
}

extension NodeNet {
    fileprivate mutating func results(
        of operations: [ServiceMessage], _ client: ConnectionID, at id: UInt32 = 1
    ) throws -> [Bulk.Item] {
        let answer = try result(of: bulk(operations), client, at: id).get()
        guard case .results(let results)? = answer.bulkAnswer else { return [] }
        return results.items
    }

    fileprivate mutating func errors(
        of operations: [ServiceMessage], _ client: ConnectionID
    ) throws -> [RequestError?] {
        try results(of: operations, client).map(\.error)
    }
}

@Suite("Bulks")
struct BulkTests {
    @Test("operations share one entry, run in order and fail alone")
    func independence() throws {
        var net = NodeNet.ready()
        let client = net.connectClient(1)
        let before = net[1].state.applied.index
        let results = try net.results(
            of: [receive, send(), put("a", ifVersion: 99), put(""), receive], client)
        #expect(net[1].state.applied.index == before.next)
        try #require(results.map(\.error) == [nil, nil, nil, .invalidRequest, nil])
        #expect(results[0].message?.answer(of: Queues.self) == .empty)
        #expect(results[2].message?.answer(of: Cache.self) == .changed(version: 0))
        guard case .received(let jobs)? = results[4].message?.answer(of: Queues.self) else {
            Issue.record("\(results)")
            return
        }
        #expect(jobs.map(\.body) == [Array(#"{"data":""}"#.utf8)])
    }

    @Test("no two writes of a key get the same version, even across a removal")
    func versions() throws {
        var net = NodeNet.ready(1)
        let client = net.connectClient(1)
        let removal = ServiceMessage.cache("a", .remove(ifVersion: nil))
        let results =
            try net.results(of: [put("a"), put("a"), put("a"), removal], client)
            + net.results(of: [put("a")], client)
        let versions = results.compactMap { item -> UInt64? in
            guard case .written(let version)? = item.message?.answer(of: Cache.self) else {
                return nil
            }
            return version
        }
        #expect(versions.count == 4 && zip(versions, versions.dropFirst()).allSatisfy(<))
    }

    @Test("a key means the same in any bulk and alone, and belongs to its caller")
    func keys() throws {
        var net = NodeNet.closed()
        let operation = keyed(send(), "parley-slot/a/1")
        let ann = net.connectUser("ann", write: ["*"])
        let first = try #require(try net.results(of: [send(), operation], ann).last?.message)
        let again = net.connectUser("ann", at: 2, write: ["*"])
        #expect(try net.result(of: operation, again, at: 2).get() == first)
        #expect(try net.results(of: [operation], again, at: 2) == [.message(first)])
        let ben = net.connectUser("ben", write: ["*"])
        #expect(try net.results(of: [operation], ben) != [.message(first)])
    }

    @Test("waits, a ninth grant, reads among changes and operators' commands are invalid")
    func rules() throws {
        var net = NodeNet.ready(1)
        let client = net.connectClient(1)
        let revocation = ServiceMessage(
            Revocations.self, "web/a", command: RevocationCommand.revoke)
        let invalid = [
            acquire("w", wait: .seconds(1)), .cached("a"), revocation,
            ServiceMessage(Batch([put("a"), revocation])), .member(NodeID(1), .lead),
            bulk([send()]),
        ]
        #expect(
            try net.errors(of: [send()] + invalid, client)
                == [nil] + invalid.map { _ in .invalidRequest })
        let batch = ServiceMessage(Batch((1...7).map { acquire("l\($0)") }))
        #expect(
            try net.errors(of: [batch, receive, receive, send()], client)
                == [nil, nil, .invalidRequest, nil])
        #expect(net.error(of: bulk([]), client) == .invalidRequest)
    }

    @Test("each operation needs its own permission")
    func permissions() throws {
        var net = NodeNet.closed(1)
        let client = net.connectUser("ann", write: ["queue:jobs"], read: ["cache:a"])
        let changes = [send(), send(to: "other"), put("a"), keyed(put("a"), "k")]
        #expect(try net.errors(of: changes, client) == [nil, .forbidden, .forbidden, .forbidden])
        #expect(try net.errors(of: [.cached("b"), .cached("a")], client) == [.forbidden, nil])
        let anonymous = net.connectClient(1)
        #expect(net.error(of: bulk([send()]), anonymous) == .unauthenticated)
    }

    @Test("each operation counts toward the rate limits", arguments: [false, true])
    func rates(isPerCaller: Bool) throws {
        var net = NodeNet.closed(1) {
            if isPerCaller { $0.limits.callerRate = 1 } else { $0.limits.rateLimit = 1 }
            $0.limits.rateBurst = 2
        }
        let client = net.connectUser("ann", write: ["*"])
        #expect(try net.errors(of: [send(), send(), send()], client) == [nil, nil, .rateLimited])
        #expect(net.error(of: bulk([send(), send()]), client) == .rateLimited)
    }

    @Test("a full state refuses sends, and serves the operations that drain it")
    func fullState() throws {
        var net = NodeNet.ready(1) { $0.limits.stateBytes = 50_000 }
        let client = net.connectClient(1)
        #expect(try net.errors(of: [send(60_000)], client) == [nil])
        #expect(
            try net.errors(
                of: [send(), keyed(receive, "k"), put("a"), .queue("jobs", .purge)], client)
                == [.stateFull, nil, .stateFull, nil])
    }

    @Test("a bulk does not let a caller take more of the reserve than separate requests")
    func reserve() throws {
        var net = NodeNet.closed(1) { $0.limits.stateBytes = 400_000 }
        let client = net.connectUser("ann", write: ["*"])
        let errors = try net.errors(of: (0..<60).map { _ in send(10_000) }, client)
        #expect(errors.first == .some(nil) && errors.last == .some(.overloaded))
        #expect(net[1].state.byteCount < 380_000)
    }

    @Test("a disconnect revokes only the grants without a key")
    func revocation() throws {
        var net = NodeNet.ready()
        let (client, other) = (net.connectClient(1), net.connectClient(1))
        #expect(try net.errors(of: [send(), send()], other) == [nil, nil])
        let operations = [keyed(receive, "k"), receive, acquire("a"), keyed(acquire("b"), "l")]
        net.step(1, .request(client, .service(bulk(operations), request: nil)))
        net.step(1, .disconnected(client))
        net.run(100)
        let state = try net.results(
            of: [.queues(.state, "jobs"), .locks(.state, "a"), .locks(.state, "b")], other
        ).compactMap(\.message)
        guard state.count == 3, case .state(let queue)? = state[0].answer(of: Queues.self),
            case .state(let a)? = state[1].answer(of: Locks.self),
            case .state(let b)? = state[2].answer(of: Locks.self)
        else {
            Issue.record("\(state)")
            return
        }
        #expect([queue.ready, queue.taken, a.holderCount, b.holderCount] == [1, 1, 0, 1])
    }

    @Test("operations beyond the size limit of the answer are refused")
    func answerSize() throws {
        var net = NodeNet.ready(1)
        let client = net.connectClient(1)
        #expect(net.error(of: put("a", size: 1_000_000), client) == nil)
        #expect(
            try net.errors(of: (0..<7).map { _ in .cached("a") }, client)
                == [nil, nil, nil, nil, nil, .overloaded, .overloaded])
    }
}

@Suite("Bulks over HTTP")
struct BulkRouteTests {
    private func route(
        _ target: String = "/bulk", _ body: String, fields: HTTPFields = [:]
    ) throws -> ServiceRequest {
        let request = HTTPRequest(
            method: .post, target: target, fields: fields, body: Array(body.utf8))
        return try #require(
            try ServiceRoutes.match(request, HTTPTarget(target), JSONReader()))
    }

    private func operations(_ texts: String...) -> String {
        "{\"operations\": [\(texts.joined(separator: ", "))]}"
    }

    @Test(
        "an operation is the same message as the separate request",
        arguments: [
            #""path": "/queue/a?delay=1", "idempotency_key": "k""#,
            #""path": "\/queue\/a", "delay": 1, "idempotencyKey": "k", "if_match": null"#,
            #""path": "/queue/a?delay=1", "headers": {"Idempotency-Key": "k"}"#,
        ])
    func sameMessage(_ members: String) throws {
        let body = #"{"a": [1.10, " "]}"#
        let separate = try route("/queue/a?delay=1", body, fields: ["Idempotency-Key": "k"])
        let bulk = try route(
            "/bulk", operations(#"{"method": "post", "body": \#(body), \#(members)}"#))
        #expect(bulk.message.operations == [separate.message])
    }

    @Test(
        "an invalid operation fails alone",
        arguments: [
            "{}", #"{"method": "POST", "path": 1}"#, #"{"method": "GET", "path": "/backup"}"#,
            #"{"method": "POST", "path": "/bulk", "body": {"operations": []}}"#,
            #"{"method": "GET", "path": "/lock/a?index=1"}"#,
            #"{"method": "POST", "path": "/users/a/signals", "body": {"username": "b", "name": "c"}}"#,
            #"{"method": "POST", "path": "/queue/a", "body": 1}"#,
            #"{"method": "POST", "path": "/lock/a", "path": "/lock/b"}"#,
            #"{"method": "POST", "path": "/lock/a", "idempotency_key": "\ud800"}"#,
        ])
    func invalidOperation(_ text: String) throws {
        let bulk = try route("/bulk", operations(text, #"{"method": "POST", "path": "/lock/a"}"#))
        #expect(bulk.message.bulk?.items.map(\.error) == [.invalidRequest, nil])
    }

    @Test("a malformed bulk is refused as a whole")
    func malformed() throws {
        let (read, change) = (
            #"{"method": "GET", "path": "/lock/a"}"#, #"{"method": "POST", "path": "/lock/a"}"#
        )
        func many(_ count: Int) -> String {
            operations(Array(repeating: read, count: count).joined(separator: ","))
        }
        #expect(try route("/bulk", many(256)).operations.count == 256)
        for body in [
            "", "{}", "[]", operations(), operations("1"), operations(read, change), many(257),
            operations(read) + "x", String(operations(read).dropLast()),
            #"{"operations": [\#(read)], "atomic": true}"#,
        ] {
            #expect(throws: HTTPProblem.self, "\(body)") { try route("/bulk", body) }
        }
        #expect(throws: HTTPProblem.self) { try route("/bulk?a=1", operations(read)) }
        #expect(throws: HTTPProblem.self) {
            try route("/bulk", operations(change), fields: ["Idempotency-Key": "k"])
        }
        let nested = #"{"method": "POST", "path": "/bulk", "body": \#(operations(change))}"#
        #expect(throws: HTTPProblem.self) { try route("/batch", operations(nested)) }
    }
}
