import Protocols
import Testing

@testable import ParleyQueues

/// An in-memory model of the few Redis commands that the copy uses.
private struct ModelRedis {
    /// The leftmost element comes first.
    var lists: [String: [[UInt8]]] = [:]
    var sets: [String: Set<String>] = [:]
    /// The commands since MULTI.
    private var queued: [[[UInt8]]]?

    mutating func answer(_ command: [[UInt8]]) -> RedisValue {
        let verb = String(decoding: command[0], as: UTF8.self)
        if verb == "MULTI" {
            queued = []
            return .text(Array("OK".utf8))
        }
        if verb == "EXEC", let commands = queued {
            queued = nil
            return .list(commands.map { run($0) })
        }
        if queued != nil {
            queued?.append(command)
            return .text(Array("QUEUED".utf8))
        }
        return run(command)
    }

    private mutating func run(_ command: [[UInt8]]) -> RedisValue {
        let words = command.map { String(decoding: $0, as: UTF8.self) }
        let key = words.count > 1 ? words[1] : ""
        var list = lists[key] ?? []
        var reply = RedisValue.text(Array("OK".utf8))
        switch words[0] {
        case "SMEMBERS" where lists[key] != nil: return .error("WRONGTYPE")
        case "SMEMBERS":
            return .list((sets[key] ?? []).sorted().map { .text(Array($0.utf8)) })
        case "SADD": sets[key, default: []].insert(words[2])
        case "EVAL" where command[1] == QueueCopy.beginList:
            // The effect of the script. RedisCopyTests runs the real one.
            if let other = lists.removeValue(forKey: words[3]) {
                lists[words[3] + ":before-parley"] = other
            }
            let name = words[4]
            let isNew = sets[words[3], default: []].insert(name).inserted
            let old = lists.removeValue(forKey: name)
            if isNew, let old { lists[name + ":before-parley"] = old }
            return .number(0)
        case "SREM": sets[key]?.remove(words[2])
        case "DEL": list = []
        case "LPUSH": for value in command[2...] { list.insert(value, at: 0) }
        case "LSET":
            let place = Int(words[2])!
            guard list.indices.contains(place) else { return .error("ERR index out of range") }
            list[place] = command[3]
        case "LREM": list.removeAll { $0 == command[3] }
        case "LTRIM": list = Array(list.dropLast(-Int(words[3])! - 1))
        case "LLEN": reply = .number(list.count)
        case "LRANGE":
            let (first, last) = (list.count + Int(words[2])!, list.count + Int(words[3])!)
            reply = .list(list.indices.filter { first <= $0 && $0 <= last }.map { .text(list[$0]) })
        default: return .error("ERR unknown command \(words[0])")
        }
        lists[key] = list.isEmpty ? nil : list
        return reply
    }
}

/// Three nodes that copy one set of queues to Redis, over connections that may break at any reply.
private struct Stage {
    var redis = ModelRedis()
    var queues = Queues()
    var copies = (1...3).map { QueueCopy(node: NodeID($0)) }
    var live = [NodeID(1), NodeID(2), NodeID(3)]
    var index: UInt64 = 0
    var now = Instant.zero
    var prng: Prng
    /// One reply in this many is lost and breaks the connection; 0 for never.
    var breaks = 0

    init(seed: UInt64) { prng = Prng(seed: seed) }

    mutating func apply(_ command: QueueCommand, to name: String) -> QueueAnswer? {
        index += 1
        var entry = applied(index, seconds: now.nanoseconds / 1_000_000_000)
        guard case .done(let answer)? = try? queues.apply(command, to: name, &entry) else {
            return nil
        }
        return answer
    }

    mutating func change() {
        let name = "q\(prng.int(in: 0..<4))"
        switch prng.int(in: 0..<8) {
        case 0..<5:
            // Messages with equal contents must not be confused.
            _ = apply(.send(NewMessage(Array("m\(prng.int(in: 0..<3))".utf8))), to: name)
        case 5, 6:
            var wish = QueueWish()
            wish.count = prng.int(in: 1..<5)
            guard case .received(let found)? = apply(.receive(wish), to: name) else { return }
            let done = found.map(\.receipt).filter { _ in prng.chance(2, in: 3) }
            if !done.isEmpty { _ = apply(.acknowledge(done), to: name) }
        default: if prng.chance(1, in: 8) { _ = apply(.purge, to: name) }
        }
    }

    mutating func turn() {
        now = now + .milliseconds(50)
        for place in copies.indices where live.contains(NodeID(UInt32(place + 1))) {
            step(place, .tick(QueueSight(queues, live: live)))
        }
    }

    private mutating func step(_ place: Int, _ event: QueueCopy.Event) {
        var events = [event]
        while !events.isEmpty {
            var out = Outbox<QueueCopy.Effect>()
            copies[place].step(events.removeFirst(), at: now, into: &out)
            sending: for effect in out.effects {
                switch effect {
                case .connect: events.append(.connected)
                case .close: events = []
                case .send(let command):
                    let answer = redis.answer(command)
                    if breaks > 0, prng.chance(1, in: UInt64(breaks)) {
                        events = [.closed]
                        // The rest of the transaction never arrives, so none of it is executed.
                        _ = redis.answer([Array("MULTI".utf8)])
                        _ = redis.answer([Array("EXEC".utf8)])
                        break sending
                    }
                    events.append(.answered(answer))
                }
            }
        }
    }

    var expected: [String: [[UInt8]]] {
        var lists: [String: [[UInt8]]] = [:]
        for (name, queue) in queues.table where !queue.messages.isEmpty {
            lists[name.text] = queue.messages.map(\.value.body).reversed()
        }
        return lists
    }
}

@Suite("Redis copy of queues")
struct QueueCopyTests {
    @Test("a list holds the messages of its queue, newest on the left")
    func followsTheQueue() {
        var stage = Stage(seed: 1)
        for text in ["a", "b", "c", "d"] {
            _ = stage.apply(.send(NewMessage(Array(text.utf8))), to: "jobs")
        }
        for _ in 0..<5 { stage.turn() }
        #expect(stage.redis.lists["jobs"] == ["d", "c", "b", "a"].map { Array($0.utf8) })
        var wish = QueueWish()
        wish.count = 2
        guard case .received(let found)? = stage.apply(.receive(wish), to: "jobs") else {
            Issue.record("nothing to take")
            return
        }
        _ = stage.apply(.acknowledge([found[1].receipt]), to: "jobs")
        for _ in 0..<5 { stage.turn() }
        #expect(stage.redis.lists["jobs"] == ["d", "c", "a"].map { Array($0.utf8) })
        _ = stage.apply(.purge, to: "jobs")
        for _ in 0..<5 { stage.turn() }
        #expect(stage.redis.lists.isEmpty)
        #expect(stage.redis.sets["parley:queues"] == [])
    }

    @Test(
        "the copy converges after random changes, broken connections and node failures",
        arguments: 0..<60)
    func isWholeInTheEnd(seed: UInt64) {
        var stage = Stage(seed: seed)
        stage.breaks = seed % 3 == 0 ? 0 : 40
        for round in 0..<400 {
            stage.change()
            if round % 3 == 0 { stage.turn() }
            if round == 200 { stage.live = [NodeID(1), NodeID(3)] }
            if round == 300 { stage.live = [NodeID(1), NodeID(2), NodeID(3)] }
        }
        stage.breaks = 0
        for _ in 0..<60 { stage.turn() }
        #expect(stage.redis.lists == stage.expected)
        #expect(stage.copies.allSatisfy { $0.complaint == nil && $0.completeAt != nil })
    }

    @Test("existing lists are preserved under backup names")
    func keepsWhatWasThere() {
        var stage = Stage(seed: 1)
        stage.redis.lists = ["jobs": [[1], [2]], "parley:queues": [[4]]]
        _ = stage.apply(.send(NewMessage([3])), to: "jobs")
        for _ in 0..<5 { stage.turn() }
        #expect(
            stage.redis.lists == [
                "jobs": [[3]], "jobs:before-parley": [[1], [2]],
                "parley:queues:before-parley": [[4]],
            ])
    }

    @Test("a list deleted by another client is repaired within a minute")
    func mendsWhatOthersDo() {
        var stage = Stage(seed: 1)
        _ = stage.apply(.send(NewMessage(Array("a".utf8))), to: "jobs")
        for _ in 0..<5 { stage.turn() }
        stage.redis.lists = [:]
        for _ in 0..<1_200 { stage.turn() }
        #expect(stage.redis.lists == stage.expected)
    }

    @Test("contents changed by another client are repaired, even deep in a long list")
    func mendsContents() {
        var stage = Stage(seed: 1)
        for byte in UInt8(1)...5 {
            let body = [UInt8](repeating: byte, count: 500_000)
            _ = stage.apply(.send(NewMessage(body)), to: "long")
        }
        _ = stage.apply(.send(NewMessage(Array("a".utf8))), to: "short")
        for _ in 0..<20 { stage.turn() }
        #expect(stage.redis.lists == stage.expected)
        stage.redis.lists["long"]?.swapAt(0, 1)
        stage.redis.lists["short"] = [Array("b".utf8)]
        // The copy verifies one part after 5 s, and then one every 30 s.
        for _ in 0..<2_000 { stage.turn() }
        #expect(stage.redis.lists == stage.expected)
    }

    @Test("a reply timeout closes the connection, and the copy reconnects")
    func givesUpOnSilence() {
        var copy = QueueCopy(node: NodeID(1), password: "secret")
        let sight = QueueSight(Queues(), live: [NodeID(1)])
        func step(_ event: QueueCopy.Event, _ seconds: Int64) -> [QueueCopy.Effect] {
            var out = Outbox<QueueCopy.Effect>()
            copy.step(event, at: .zero + .seconds(seconds), into: &out)
            return out.effects
        }
        #expect(step(.tick(sight), 0) == [.connect])
        let text = { (words: [String]) in QueueCopy.Effect.send(words.map { Array($0.utf8) }) }
        #expect(
            step(.connected, 0) == [
                text(["AUTH", "secret"]), text(["SMEMBERS", "parley:queues"]),
            ])
        #expect(step(.tick(sight), 6) == [.close])
        #expect(copy.complaint == "no answer in time" && !copy.isConnected)
        #expect(step(.tick(sight), 8) == [.connect])
        #expect(step(.connected, 8).count == 2)
        #expect(step(.answered(.error("WRONGPASS")), 8) == [.close])
        #expect(copy.complaint == "WRONGPASS")
    }

    @Test("the copy disconnects from a replica, since the name may lead to the new master")
    func leavesReplica() {
        var copy = QueueCopy(node: NodeID(1), user: "parley", password: "secret")
        var out = Outbox<QueueCopy.Effect>()
        copy.step(.tick(QueueSight(Queues(), live: [NodeID(1)])), at: .zero, into: &out)
        copy.step(.connected, at: .zero, into: &out)
        let login = ["AUTH", "parley", "secret"].map { Array($0.utf8) }
        #expect(out.effects.prefix(2) == [.connect, .send(login)])
        out.removeAll()
        let refusal = "READONLY You can't write against a read only replica."
        copy.step(.answered(.error(refusal)), at: .zero, into: &out)
        #expect(out.effects == [.close])
        #expect(copy.complaint == refusal && !copy.isConnected)
    }
}
