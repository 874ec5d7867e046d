import LiveRoutes
import Protocols
import Testing

private func element(_ method: String, _ params: [RPCValue]) -> RPCValue {
    .structure([
        RPCMember("methodName", .string(method)), RPCMember("params", .array(params)),
    ])
}

private func fault(_ code: Int64, _ text: String) -> RPCValue {
    .structure([RPCMember("faultCode", .int(code)), RPCMember("faultString", .string(text))])
}

private func answer(_ method: String, _ parameters: [RPCValue] = []) throws -> RPCReply? {
    try answer(request(method, parameters))
}

private func request(
    _ method: String, _ parameters: [RPCValue] = [], maximumBytes: Int = 1 << 20
) -> RPCRequest {
    RPCRequest(
        RPCPlan(RPCCall(method, parameters)), to: ClusterName("node1"), at: nil,
        maximumBytes: maximumBytes)
}

private func answer(_ request: RPCRequest) throws -> RPCReply? {
    try request.response.map { try XMLRPCReader.reply($0.body) }
}

@Suite("XML-RPC service")
struct RPCServiceTests {
    @Test("all methods are listed, described and have a signature")
    func introspection() throws {
        let names =
            FederationMethod.allCases.map(\.rawValue) + [
                "system.listMethods", "system.methodHelp", "system.methodSignature",
                "system.multicall",
            ]
        #expect(try answer("system.listMethods") == .value(.array(names.map { .string($0) })))
        for name in names {
            guard case .value(.string(let help)) = try answer("system.methodHelp", [.string(name)])
            else {
                Issue.record("\(name) has no help")
                continue
            }
            #expect(help.hasPrefix(name + "("))
            let signature = try answer("system.methodSignature", [.string(name)])
            guard case .value(.array(let lists)) = signature, lists.count == 1 else {
                Issue.record("\(name) has no signature")
                continue
            }
            #expect(lists[0].elements?.isEmpty == false)
        }
        #expect(
            try answer("system.methodSignature", [.string("rollback_delete_room")])
                == .value(
                    .array([.array([.string("struct"), .string("string"), .string("string")])]))
        )
    }

    @Test("an unknown method or wrong parameters are a standard fault")
    func faults() throws {
        func code(_ method: String, _ parameters: [RPCValue] = []) throws -> Int32? {
            guard case .fault(let fault) = try answer(method, parameters) else { return nil }
            return fault.code
        }
        #expect(try code("nothing") == -32601)
        #expect(try code("system.nothing") == -32601)
        #expect(try code("system.methodHelp", [.string("nothing")]) == -32601)
        #expect(try code("system.methodHelp") == -32602)
        #expect(try code("system.listMethods", [.int(1)]) == -32602)
        #expect(try code("join_room", [.int(1)]) == -32602)
        #expect(try code("system.multicall", []) == -32602)
        #expect(try code("system.multicall", [.string("x")]) == -32602)
        let many = [RPCValue](repeating: element("heartbeat", []), count: 65)
        #expect(try code("system.multicall", [.array(many)]) == -32400)
    }

    @Test("a single call waits for the node's answer")
    func single() throws {
        var request = request("get_hosted_rooms")
        #expect(request.next == .chat(.call(.hostedRooms, CallContext())))
        #expect(request.response == nil)
        request.record(.hostedRooms([]), toAll: false)
        #expect(request.next == nil)
        #expect(try answer(request) == .value(.array([])))
    }

    @Test("a multicall answers each call separately, in order")
    func multicall() throws {
        let calls: [RPCValue] = [
            element("nothing", []), element("get_hosted_rooms", []), .string("no struct"),
            element("get_hosted_rooms", []), element("system.multicall", [.array([])]),
        ]
        var request = request("system.multicall", [.array(calls)])
        request.record(.refused(.invalidRequest, "no"), toAll: false)
        #expect(request.response == nil)
        request.record(.hostedRooms([]), toAll: false)
        let answers: [RPCValue] = [
            fault(-32601, "there is no method nothing"), fault(-32500, "no"),
            fault(-32602, "expected methodName and params"), .array([.array([])]),
            fault(-32602, "a multicall in a multicall is not allowed"),
        ]
        #expect(try answer(request) == .value(.array(answers)))
        #expect(try answer("system.multicall", [.array([])]) == .value(.array([])))
    }

    @Test("the total size of a multicall's answers is bounded")
    func multicallBytes() throws {
        let calls = [RPCValue](repeating: element("get_hosted_rooms", []), count: 3)
        var request = request("system.multicall", [.array(calls)], maximumBytes: 1_500)
        let room = HostedRoom(
            id: UniqueID(high: 1, low: 2), name: String(repeating: "x", count: 600),
            description: "", memberCount: 0, host: ClusterName("node2"))
        request.record(.hostedRooms([room]), toAll: true)
        guard case .value(let document) = try answer(request), let answers = document.elements
        else {
            Issue.record("no answers")
            return
        }
        #expect(answers.count == 3 && answers[0].elements?.count == 1)
        let refused = fault(-32400, "the answers of the multicall are too long")
        #expect(answers[1...] == [refused, refused])
    }
}
