/// Sends federation calls through XML-RPC values to an `RPCRequest`, and its answers back. Both must
/// arrive unchanged, with the members and faults of docs/operating/Federation.md.
struct FederationRPCFuzzer {
    /// A call, and what must become of it.
    private struct Exchange {
        var sent: RPCCall
        /// Nil if the call is answered without the node.
        var request: (call: FederationCall, context: CallContext, answer: FederationAnswer)?
        /// The members of the result, if it is a struct.
        var members: [String]?
        var fault: Int32?
        /// The value, if the answer does not arrive as it was given.
        var value: RPCValue?
    }

    private var prng: Prng
    private static let cluster = ClusterName("host")
    private static let time = WallTime(milliseconds: 1_767_323_045_000)
    private static let transaction = UniqueID(high: 3, low: 4)

    static func run(_ prng: Prng) throws(Violation) {
        var fuzzer = FederationRPCFuzzer(prng: prng)
        try fuzzer.checkRequest()
        if fuzzer.prng.oneIn(4) { try fuzzer.checkLimits() }
    }

    // MARK: Calls

    private mutating func room() -> HostedRoom {
        var room = HostedRoom(
            id: UniqueID(drawing: &prng), name: "tea", description: prng.oneOf(["", "green"]),
            creator: prng.oneOf(["", "ann"]), memberCount: prng.int(in: 0..<3),
            host: prng.oneOf([Self.cluster, ClusterName("other")]),
            address: prng.oneOf([nil, "there"]), lastSequence: prng.oneOf([nil, 0, .max]))
        guard prng.oneIn(3) else { return room }
        var changed = ChatMessage(
            id: room.id, sequence: 2, user: "ann", content: "a", at: Self.time)
        changed.revision = 4
        changed.editedAt = prng.oneOf([nil, Self.time])
        changed.isDeleted = changed.editedAt == nil
        changed.changedBy = prng.oneOf([nil, "ben"])
        room.changes = RoomChanges(
            after: 3, through: 5, revision: 6, firstSequence: 1, messages: [changed])
        return room
    }

    /// A call with a successful answer, and the members of that answer.
    private mutating func success() -> (FederationCall, FederationAnswer, String?) {
        let id = UniqueID(drawing: &prng)
        let from = ClusterName("guest")
        let sequence: UInt64 = prng.oneOf([1, .max])
        let message = ChatMessage(
            id: id, sequence: sequence, user: "ann", content: "hi", at: Self.time)
        let reason = prng.oneOf(LeaveReason.federated)
        let hasJoined = prng.oneIn(2)
        let event = MemberEvent(
            kind: hasJoined ? .joined : .left, user: "ann", memberCount: 2,
            reason: hasJoined ? .requested : reason, at: Self.time)
        let heartbeat = HeartbeatAnswer(
            name: Self.cluster, at: Self.time, understandsContext: hasJoined, visit: sequence)
        let abort = prng.oneOf([nil, "busy"])
        return prng.oneOf([
            (
                .heartbeat, .heartbeat(heartbeat),
                "node_id \(hasJoined ? "protocol " : "")status timestamp visit"
            ),
            (.hostedRooms, .hostedRooms([room(), room()]), nil),
            (
                .joinRoom(room: id, user: "ann", from: from),
                .joined(room(), members: ["ann"], messages: [message]),
                "message messages room_info success"
            ),
            (.leaveRoom(room: id, user: "ann", from: from), .left, "message success"),
            (
                .memberDisconnected(room: id, user: "ann", from: from, reason: reason), .left,
                "message success"
            ),
            (
                .forwardMessage(room: id, user: "ann", content: "hi", from: from),
                .forwarded(id: id, sequence: sequence, at: Self.time),
                "message_id sequence_number success timestamp"
            ),
            (.messageBroadcast(room: id, message), .received(hasJoined), nil),
            (.memberEventBroadcast(room: id, event), .received(prng.oneIn(2)), nil),
            (
                .prepareDeletion(room: id, transaction: Self.transaction, coordinator: from),
                .vote(abort: abort), "node_id \(abort == nil ? "" : "reason ")transaction_id vote"
            ),
            (
                .commitDeletion(room: id, transaction: id, name: prng.oneOf([nil, "tea"])),
                .finished, "node_id success"
            ),
            (.rollbackDeletion(room: id, transaction: id), .finished, "node_id success"),
        ])
    }

    private mutating func nodeExchange() -> Exchange {
        var (call, answer, members) = success()
        var context = CallContext()
        if prng.oneIn(2) {
            context = CallContext(
                caller: ClusterName("guest"), stream: .max, number: 1, since: prng.oneOf([nil, 0]),
                clientMessageID: prng.oneOf([nil, "m"]))
            context.revision = prng.oneOf([nil, 7])
            let progress = RoomProgress(room: Self.transaction, revision: 1, firstSequence: 2)
            context.rooms = prng.oneOf([nil, [progress]])
        }
        var exchange = Exchange(sent: RPCCall(call, context))
        if prng.oneIn(3) {
            let refusal = prng.oneOf(FederationRefusal.allCases)
            let isTemporary = refusal == .unavailable || refusal == .unknown
            answer = .refused(refusal, "no")
            members = nil
            switch call {
            case .joinRoom: members = "error_code message messages room_info success"
            case .leaveRoom, .memberDisconnected: members = "error_code message success"
            case .forwardMessage: members = "error error_code success"
            case .commitDeletion, .rollbackDeletion: members = "error error_code node_id success"
            case _ where isTemporary: exchange.fault = 503
            case .heartbeat, .hostedRooms: exchange.fault = -32500
            case .prepareDeletion: members = "node_id reason transaction_id vote"
            default: exchange.value = .bool(false)
            }
        }
        exchange.request = (call, context, answer)
        exchange.members = members?.split(separator: " ").map(String.init)
        return exchange
    }

    /// A call that is invalid, or asks about the interface.
    private mutating func localExchange() -> Exchange {
        var invalid = RPCCall(success().0, CallContext())
        if invalid.parameters.count < 2 || prng.oneIn(2) {
            invalid.parameters += prng.oneOf([[.int(1)], [.structure([]), .structure([])]])
        } else {
            invalid.parameters[prng.int(in: 0..<invalid.parameters.count)] = .int(1)
        }
        let list = "system.listMethods"
        let help = "system.methodHelp"
        let signature = "system.methodSignature"
        let types = ["boolean", "string", "struct"].map(RPCValue.string)
        return prng.oneOf([
            Exchange(sent: invalid, fault: -32602), Exchange(sent: invalid, fault: -32602),
            Exchange(sent: RPCCall("other"), fault: -32601),
            Exchange(sent: RPCCall("system.other"), fault: -32601),
            Exchange(sent: RPCCall("system.multicall", [.int(1)]), fault: -32602),
            Exchange(sent: RPCCall(list)), Exchange(sent: RPCCall(list, [.null]), fault: -32602),
            Exchange(sent: RPCCall(help, [.string("other")]), fault: -32601),
            Exchange(sent: RPCCall(help, [.string(list), .null]), fault: -32602),
            Exchange(
                sent: RPCCall(help, [.string(list)]),
                value: .string("system.listMethods(): the names of all methods")),
            Exchange(
                sent: RPCCall(signature, [.string("receive_message_broadcast")]),
                value: .array([.array(types)])),
        ])
    }

    // MARK: Checks

    private static func multicall(_ calls: [RPCCall]) -> RPCCall {
        let elements: [RPCValue] = calls.map {
            .structure([
                RPCMember("methodName", .string($0.method)),
                RPCMember("params", .array($0.parameters)),
            ])
        }
        return RPCCall("system.multicall", [.array(elements)])
    }

    private func replies(to request: RPCRequest, isMulticall: Bool) throws(Violation) -> [RPCReply]
    {
        guard let response = request.response,
            case .reply(let reply)? = XMLElement(document: response.body)?.document
        else { throw Violation(EdgeFuzzer.name, "\(request) has no valid response") }
        guard isMulticall, case .value(.array(let elements)) = reply else { return [reply] }
        return elements.map {
            if case .array(let result) = $0, result.count == 1 { return .value(result[0]) }
            guard case .int(let code)? = $0["faultCode"] else { return .value($0) }
            return .fault(RPCFault(Int32(code), $0["faultString"]?.text ?? ""))
        }
    }

    private mutating func checkRequest() throws(Violation) {
        let isMulticall = prng.oneIn(2)
        let exchanges = (0..<(isMulticall ? prng.int(in: 0..<4) : 1)).map { _ in
            prng.oneIn(3) ? localExchange() : nodeExchange()
        }
        let sent = isMulticall ? Self.multicall(exchanges.map(\.sent)) : exchanges[0].sent
        var request = RPCRequest(RPCPlan(sent), to: Self.cluster, at: "here")
        for case (let call, let context, let answer)? in exchanges.map(\.request) {
            try expect(request.next, .chat(.call(call, context)), "the next call of \(sent)")
            try expect(request.response, nil, "an early response to \(sent)")
            request.record(answer, toAll: false)
        }
        let replies = try replies(to: request, isMulticall: isMulticall)
        try expect(replies.count, exchanges.count, "the number of replies to \(sent)")
        for (reply, exchange) in zip(replies, exchanges) { try check(reply, exchange) }
    }

    private func check(_ reply: RPCReply, _ exchange: Exchange) throws(Violation) {
        var subject: String { "the reply \(reply) to \(exchange.sent)" }
        switch reply {
        case .fault(let fault): try expect(fault.code, exchange.fault, subject)
        case .value(let value):
            try expect(nil, exchange.fault, subject)
            try expect(value.members?.map(\.name).sorted(), exchange.members, subject)
            try expect(value, exchange.value ?? value, subject)
            if let id = value["transaction_id"] { try expect(id.id, Self.transaction, subject) }
        }
        guard let (call, _, answer) = exchange.request else { return }
        // The node adds its address to its own rooms.
        func addressed(_ room: HostedRoom) -> HostedRoom {
            var room = room
            if room.host == Self.cluster { room.address = room.address ?? "here" }
            return room
        }
        let expected: CallResult =
            switch (answer, call) {
            case _ where exchange.fault == 503: .answered(.refused(.unavailable, "no"))
            case _ where exchange.fault != nil: .fault(code: -32500, "no")
            case _ where exchange.value != nil: .answered(.received(false))
            case (.refused, .prepareDeletion): .answered(.vote(abort: "no"))
            case (.hostedRooms(let rooms), _): .answered(.hostedRooms(rooms.map(addressed)))
            case (.joined(let room, let members, let messages), _):
                .answered(.joined(addressed(room), members: members, messages: messages))
            default: .answered(answer)
            }
        try expect(CallResult(reply, to: call, of: Self.cluster), expected, subject)
        try expect(FederationAnswer(.structure([]), to: call), nil, "an empty reply to \(call)")
    }

    /// A multicall has at most 64 calls, and its response a limited size.
    private mutating func checkLimits() throws(Violation) {
        let count = prng.oneIn(4) ? prng.near(64) : 3
        let plan = RPCPlan(Self.multicall(Array(repeating: RPCCall("heartbeat"), count: count)))
        guard count == 3 else {
            let isRefused = !plan.isMulticall && plan.tasks.count == 1
            return try require(isRefused == (count > 64), "\(count) calls become \(plan)")
        }
        var writer = RPCWriter()
        writer.write(RPCWriter.structure(of: .unavailable("no")))
        let limit = prng.near(2 * writer.bytes.count)
        var request = RPCRequest(plan, to: Self.cluster, at: nil, maximumBytes: limit)
        request.record(.refused(.unavailable, "no"), toAll: true)
        let codes = try replies(to: request, isMulticall: true).map {
            if case .fault(let fault) = $0 { fault.code } else { Int32(0) }
        }
        let second: Int32 = limit < 2 * writer.bytes.count ? -32400 : 503
        try expect(codes, [503, second, -32400], "the faults within \(limit) bytes")
    }
}
