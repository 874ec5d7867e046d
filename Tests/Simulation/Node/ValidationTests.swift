import LiveCodecs
import LiveRoutes
import Protocols
import Testing

@testable import ParleyNode
@testable import SimulationSupport

private func send(_ body: String, to queue: String = "jobs") -> ServiceMessage {
    .queue(queue, .send(NewMessage(Array(body.utf8))))
}

private func put(_ value: [UInt8], to key: String = "page", life: Interval? = nil) -> ServiceMessage
{
    .cache(key, .put(value, ifVersion: nil, life: life))
}

private func acquire(_ name: String, lease: Interval = .seconds(5)) -> ServiceMessage {
    .lock(name, .acquire(AcquireOptions(owner: "", isShared: false, lease: lease, wait: .zero)))
}

private func receive(from queue: String = "jobs", wait: Interval = .zero) -> ServiceMessage {
    var options = ReceiveOptions()
    options.wait = wait
    return .queue(queue, .receive(options))
}

@Suite("Validation of service requests")
struct ValidationTests {
    private let reader = JSONReader()

    @Test(
        "a node refuses what HTTP refuses, also in a batch",
        arguments: [
            send("[1]"), send(#"{"a":1}{"#), send(""), send("{}", to: "a\rb"),
            receive(from: "a\nb", wait: .seconds(1)), put([0x22, 0xFF, 0x22]), put([]),
            put([0x31], to: "\u{7F}"), put([0x31], life: .milliseconds(1)), acquire("a\u{0}"),
            acquire("a", lease: .milliseconds(1)),
            ServiceMessage(Registers.self, "r", command: .set(value: [0xC0])),
            ServiceMessage(Registers.self, "r\n", command: .set(value: [])),
            .image("a", .make(NewImage(length: 1, name: "", metadata: "a\r\nb:", at: wall(0)))),
            .image("a", .take),
        ])
    func refused(_ message: ServiceMessage) {
        #expect(RequestInfo(message).validationError == .invalidRequest)
        #expect(
            RequestInfo(ServiceMessage(Batch([send("{}"), message]))).validationError
                == .invalidRequest)
    }

    @Test("older entries keep their results, and what they stored can be read and removed")
    func storedData() throws {
        var log = ServiceLog<Queues>()
        let body = Array("}\"".utf8)
        #expect(log.apply(.send(NewMessage(body)), to: "a\nb") == .sent(1, isRepeated: false))
        for message in [
            receive(from: "a\nb"), .queue("a\nb", .purge), .cache("a\nb", .remove(ifVersion: nil)),
            .lock("a\nb", .release(fence: nil)), .cached("a\nb"),
        ] {
            #expect(RequestInfo(message).validationError == nil, "\(message)")
        }
        #expect(try route(.delete, "/queue/a%0Ab").message == .queue("a\nb", .purge))

        let delivery = Delivery(
            receipt: QueueReceipt(message: 1, delivery: 2), count: 1, body: body)
        let context = ResponseContext(
            request: receive(), isLocalRead: false, leader: nil, live: [], index: 0)
        let job = ServiceMessage(Queues.self, "a", answer: .received([delivery]), toQuery: false)
        try reader.parse(QueueEdge.response(job, in: context).body)
        #expect(reader.bytes("message") == body)
        let value = CachedValue(body, version: 1, end: nil)
        let cached = ServiceMessage(
            Cache.self, "a", answer: .value(value, at: .zero), toQuery: true)
        try reader.parse(CacheEdge.response(cached, in: context).body)
        #expect(reader.bytes("data") == body)
    }

    @Test("the service's JSON check agrees with the HTTP layer's parser on mutated documents")
    func jsonSyntax() {
        let sample = Array(
            #" {"a":[-0.5e+3,10,true,false,null,{}],"\u00e9\n":"é\ud83d\ude00\/","b":[[]]} "#.utf8)
        let alphabet = Array(#"{}[]",:\u0d8eE.-+ t"#.utf8) + [0, 9, 0x80, 0xC3]
        var prng = Prng(seed: 7)
        var validCount = 0
        for _ in 0..<3_000 {
            var text = sample
            let index = prng.int(in: 0..<text.count)
            let byte = alphabet[prng.int(in: 0..<alphabet.count)]
            switch prng.below(3) {
            case 0: text[index] = byte
            case 1: text.insert(byte, at: index)
            default: text.remove(at: index)
            }
            let isValid = (try? reader.parse(text)) != nil
            if isValid { validCount += 1 }
            #expect(JSONSyntax.isValue(text) == isValid, "\(String(decoding: text, as: UTF8.self))")
        }
        #expect((100..<2_900).contains(validCount))
        for depth in 1...40 {
            let text = [UInt8](repeating: 0x5B, count: depth) + repeatElement(0x5D, count: depth)
            if (try? reader.parse(text)) != nil { #expect(JSONSyntax.isValue(text)) }
        }
        #expect(JSONSyntax.fault(in: [UInt8](repeating: 0x5B, count: 1 << 16)) == .tooDeep)
    }

    private func route(
        _ method: HTTPMethod, _ target: String, _ body: String = "", fields: HTTPFields = [:]
    ) throws -> ServiceRequest {
        var request = HTTPRequest(method: method, target: target, body: Array(body.utf8))
        request.fields = fields
        return try #require(try ServiceRoutes.match(request, HTTPTarget(target), reader))
    }

    private func problem(
        _ method: HTTPMethod, _ target: String, _ body: String = "", fields: HTTPFields = [:]
    ) -> String {
        let problem = #expect(throws: HTTPProblem.self) {
            try route(method, target, body, fields: fields)
        }
        return problem?.detail ?? ""
    }

    @Test("a parameter is understood, refused, or listed as ignored")
    func parameters() throws {
        let operation = #"{"method":"POST","path":"/queue/a","body":{},"dedup":""}"#
        #expect(problem(.post, "/batch", #"{"operations":[\#(operation)]}"#).contains("dedup"))
        #expect(problem(.get, "/images?unfinished=yes").contains("true or false"))
        #expect(problem(.post, "/lock/a?owner=%C3%A9&owner=e%CC%81").contains("differ"))
        #expect(problem(.post, "/lock/a?wait=1&timeout=2").contains("timeout"))
        #expect(problem(.delete, "/lock/a?token=1", fields: ["Lock-Token": "2"]).contains("differ"))
        #expect(problem(.get, "/lock/a?index=1&consistency=stale").contains("stale"))
        #expect(problem(.post, "/queue/a", #"{"a":"\udc00"}"#).contains("surrogate"))
        #expect(try route(.post, "/lock/a?owner=").unknownParameters == ["owner"])
        #expect(try route(.get, "/cache/a?wait=5").unknownParameters == ["wait"])
        #expect(try route(.get, "/queue/a?wait=5&index=3").unknownParameters == ["index"])
    }

    @Test(
        "a refusal names the field, the fault of its value, and what is allowed",
        arguments: [
            ("delay=5m", #"delay has a unit: "5m". It must be a number of seconds from 0 to"#),
            ("delay=1,5", "delay has a comma"), ("limit=", "limit is empty"),
            (
                "attempts=1001",
                #"is out of range: "1001". It must be a whole number from 1 to 1000."#
            ),
            ("at=2027-01-31T09:00:00+01:00", "written %2B in a URL"),
            ("at=1800000000", "at is a number"),
        ])
    func causes(query: String, cause: String) {
        #expect(problem(.post, "/queue/a?" + query, "{}").contains(cause))
    }

    @Test("a source takes no pattern, and a batch names the operation that it cannot have")
    func patternsAndBatches() {
        #expect(problem(.put, "/queue/a/sources/s", #"{"rooms":"t/*"}"#).contains("no wildcards"))
        let operations = [
            #"{"method":"POST","path":"/rooms","body":{"room_name":"a"}}"#: "POST /rooms cannot be",
            #"{"method":"POST","path":"/lock/a","query":{"ttl":"x"}}"#: "ttl is not a number",
            #"{"method":"DELETE","path":"/cache/a","headers":[["If-Match",3]]}"#: "headers must be",
        ]
        for (operation, cause) in operations {
            let body = #"{"operations":[{"method":"POST","path":"/lock/b"},\#(operation)]}"#
            #expect(problem(.post, "/batch", body).hasPrefix("Operation 1: " + cause))
        }
    }

    @Test("an upload keeps its room in any spelling and line, and the extension of a long name")
    func uploadMetadata() throws {
        let rooms = [UniqueID(high: 1, low: 1), UniqueID(high: 2, low: 2)]
        let values = rooms.map { Base64.encode(Array("\($0)".utf8)) }
        let name = Base64.encode(Array((String(repeating: "a", count: 210) + ".pdf").utf8))
        func fields(_ line: String) -> HTTPFields {
            ["Upload-Length": "5", "Upload-Metadata": "filename \(name)", "upload_metadata": line]
        }
        for key in ["parley-room", "parleyRoom", "PARLEY_ROOM", "parley.room"] {
            let request = try route(.post, "/images", fields: fields("\(key) \(values[0])"))
            let image = try #require(request.message.command(to: Images.self)?.newImage)
            #expect(image.room == rooms[0] && image.name.hasSuffix("a.pdf"))
        }
        for line in [
            "parleyRoom", "parley-room=\(values[0])",
            "parley-room \(values[0]),parleyRoom \(values[1])",
        ] {
            #expect(problem(.post, "/images", fields: fields(line)).hasPrefix("Upload-Metadata"))
        }
    }

    @Test("an upload that may be meant for a room never becomes an ordinary image")
    func mistakenRoom() throws {
        let id = UniqueID(high: 1, low: 1)
        func pair(_ key: String, _ value: String) -> String {
            key + " " + Base64.encode(Array(value.utf8))
        }
        func fields(_ metadata: String) -> HTTPFields {
            ["Upload-Length": "5", "Upload-Metadata": metadata]
        }
        let keys = [
            "room", "roomId", "room_name", "parley-rom", "parly-room", "parley-room-id",
            "x-parley-room", "parley-username",
        ]
        let lines =
            keys.map { pair($0, "\(id)") }
            + ["", "undefined", "null", "tea"].map { pair("parley-room", $0) }
            + [pair("parley-room", "\(id)") + ",parley-room"]
        for line in lines {
            #expect(problem(.post, "/images", fields: fields(line)).hasPrefix("Upload-Metadata"))
        }
        for name in ["room", "parley-room"] {
            #expect(problem(.post, "/images?\(name)=\(id)", fields: fields("")).contains(name))
        }
        let own = [pair("parley-room", "\(id)"), pair("room", "kitchen"), pair("filetype", "a/b")]
        let request = try route(.post, "/images", fields: fields(own.joined(separator: ",")))
        #expect(request.message.command(to: Images.self)?.newImage?.room == id)
    }

    @Test("a long name is cut before it is compared, which would take quadratic time")
    func combiningMarks() throws {
        let name = "aa" + String(repeating: "\u{301}\u{316}", count: 500)
        let request = try route(.get, "/cache/a", #"{"\#(name)":1}"#)
        #expect(request.unknownParameters.map(\.utf8.count) == [256])
    }

    @Test("the scanner finds a quote, an escape or a control character at any offset of a string")
    func stringEnds() {
        for count in 0..<20 {
            let (before, after) = (
                String(repeating: "#", count: count), String(repeating: "é!", count: count % 7)
            )
            for special in ["", "\"", "\\\"", "\\\\", "\\x", "\u{1F}", " ", "\u{7F}"] {
                var scanner = JSONScanner(Array("\"\(before)\(special)\(after)\"".utf8))
                let isAccepted = (try? scanner.document()) != nil
                #expect(isAccepted == JSONSyntax.isValue(scanner.text))
            }
        }
    }

    @Test("a media type is case-insensitive and may have parameters (RFC 9110, 8.3.1)")
    func mediaTypes() throws {
        #expect(ImageEdge.hasBytes(["content-type": "APPLICATION/Offset+Octet-Stream ;a=\"b,c\""]))
        #expect(!ImageEdge.hasBytes(["content-type": "text/plain;application/offset+octet-stream"]))
        let form: HTTPFields = ["Content-Type": "Application/X-WWW-Form-URLEncoded; charset=UTF-8"]
        #expect(try route(.post, "/lock/a", "ttl=5", fields: form).message == acquire("a"))
    }

    @Test("nack accepts refund in the query and in a batch")
    func refundRoute() throws {
        let receipt = QueueReceipt(message: 8, delivery: 9)
        let refund = ServiceMessage.queue("a", .refund(receipt, delay: .zero))
        let body = #"{"receipt":"8-9"}"#
        #expect(try route(.post, "/queue/a/nack?refund=true", body).message == refund)
        #expect(
            try route(.post, "/queue/a/nack?refund=false", body).message
                == .queue("a", .giveBack(receipt, delay: .zero)))
        let operation = #"{"method":"POST","path":"/queue/a/nack","body":\#(body),"refund":true}"#
        let batch = try route(.post, "/batch", #"{"operations":[\#(operation)]}"#).message.batch
        #expect(batch?.commands == [refund])
    }

    @Test("a refund restores the last attempt", arguments: [false, true])
    func refund(_ isBatch: Bool) throws {
        var net = NodeNet.ready(1)
        let client = net.connectClient(1)
        var message = NewMessage(Array("{}".utf8))
        message.attempts = 1
        #expect(net.error(of: .queue("jobs", .send(message)), client) == nil)
        let receipt = QueueReceipt(message: 1, delivery: 2)
        #expect(net.error(of: receive(), client) == nil)
        let refund = ServiceMessage.queue("jobs", .refund(receipt, delay: .zero))
        for _ in 0..<2 {
            // The second one is stale, and refunds nothing.
            #expect(
                net.error(of: isBatch ? ServiceMessage(Batch([refund])) : refund, client) == nil)
        }
        var again = Delivery(
            receipt: QueueReceipt(message: 1, delivery: 3), count: 1, body: message.body)
        again.details = DeliveryDetails(attempts: 1)
        #expect(
            try net.result(of: receive(), client).get().answer(of: Queues.self)
                == .received([again]))
    }
}
