/// Converts between federation answers and XML-RPC responses.
extension FederationAnswer {
    /// Advertises support for `CallContext` in heartbeat responses.
    static let protocolName = "parley/1"

    /// The XML-RPC response to this call. `name` is the answering cluster, and `transaction` is the
    /// caller's transaction ID if that is not a UUID.
    ///
    /// If the method's result has no error field, a temporary refusal becomes fault 503, so that
    /// the caller retries. Any other refusal becomes false, ABORT or a fault.
    public func reply(
        to call: FederationCall, from name: ClusterName, transaction: String? = nil
    ) -> RPCReply {
        func vote(_ abort: String?, _ id: UniqueID) -> RPCReply {
            .record([
                "vote": .string(abort == nil ? "READY" : "ABORT"),
                "reason": abort.map { .string($0) }, "node_id": .string(name.text),
                "transaction_id": .string(transaction ?? id.description),
            ])
        }
        switch (self, call) {
        case (.heartbeat(let answer), .heartbeat):
            return .record([
                "status": .string("ok"), "node_id": .string(answer.name.text),
                "timestamp": .time(answer.at),
                "protocol": answer.understandsContext ? .string(Self.protocolName) : nil,
                "visit": answer.visit.map { .number($0) },
            ])
        case (.hostedRooms(let rooms), .hostedRooms):
            return .value(.array(rooms.map { .room($0) }))
        case (.joined(let room, let members, let messages), .joinRoom):
            return .record([
                "success": .bool(true), "message": .string("joined \(room.name)"),
                "room_info": .room(room, members: members),
                "messages": .array(messages.map { .message($0, in: .id(room.id)) }),
            ])
        case (.left, .leaveRoom), (.left, .memberDisconnected):
            return .record(["success": .bool(true), "message": .string("left")])
        case (.forwarded(let id, let sequence, let at), .forwardMessage):
            return .record([
                "success": .bool(true), "message_id": .id(id),
                "sequence_number": .number(sequence), "timestamp": .time(at),
            ])
        case (.received(let isAccepted), .messageBroadcast),
            (.received(let isAccepted), .memberEventBroadcast):
            return .value(.bool(isAccepted))
        case (.vote(let abort), .prepareDeletion(_, let id, _)): return vote(abort, id)
        case (.finished, .commitDeletion), (.finished, .rollbackDeletion):
            return .record(["success": .bool(true), "node_id": .string(name.text)])
        case (.refused(let refusal, let reason), _) where call.hasErrorCode:
            return .refusal(of: call, refusal, reason, from: name)
        case (.refused(.unavailable, let reason), _), (.refused(.unknown, let reason), _):
            return .fault(.unavailable(reason))
        case (.refused(_, let reason), .prepareDeletion(_, let id, _)): return vote(reason, id)
        case (.refused, .messageBroadcast), (.refused, .memberEventBroadcast):
            return .value(.bool(false))
        case (.refused(_, let reason), _): return .fault(.application(reason))
        default: preconditionFailure("\(self) is not an answer to \(call)")
        }
    }
}

extension FederationAnswer {
    /// Decodes the response of the cluster `answering`; `nil` if it is not valid for this call.
    ///
    /// List elements that cannot be decoded are skipped.
    public init?(_ value: RPCValue, to call: FederationCall, of answering: ClusterName? = nil) {
        if call.hasErrorCode {
            guard let isSuccess = value["success"]?.truth else { return nil }
            guard isSuccess else {
                // After a restart, a node of the predecessor system does not know the room and
                // sends no code.
                if case .memberDisconnected = call, value["error_code"]?.text == nil {
                    self = .left
                    return
                }
                let text = value["error"]?.text ?? value["message"]?.text
                self = .refused(
                    FederationRefusal(code: value["error_code"]?.text ?? ""), text ?? "refused")
                return
            }
        }
        switch call {
        case .heartbeat:
            guard let answer = HeartbeatAnswer(value) else { return nil }
            self = .heartbeat(answer)
        case .hostedRooms:
            guard let rooms = value.elements else { return nil }
            self = .hostedRooms(rooms.compactMap { HostedRoom($0, of: answering) })
        case .messageBroadcast, .memberEventBroadcast:
            guard let isAccepted = value.truth else { return nil }
            self = .received(isAccepted)
        case .prepareDeletion:
            switch value["vote"]?.text {
            case "READY": self = .vote(abort: nil)
            case "ABORT": self = .vote(abort: value["reason"]?.text ?? "no reason was given")
            default: return nil
            }
        case .joinRoom:
            guard let info = value["room_info"], let room = HostedRoom(info, of: answering) else {
                return nil
            }
            self = .joined(
                room, members: (info["members"]?.elements ?? []).compactMap(\.text),
                messages: (value["messages"]?.elements ?? []).compactMap { ChatMessage($0) })
        case .leaveRoom, .memberDisconnected: self = .left
        case .forwardMessage:
            guard let id = value["message_id"]?.id,
                let sequence = value["sequence_number"]?.number, sequence > 0
            else { return nil }
            self = .forwarded(id: id, sequence: sequence, at: value.timestamp)
        case .commitDeletion, .rollbackDeletion: self = .finished
        }
    }
}

extension CallResult {
    public init(_ reply: RPCReply, to call: FederationCall, of answering: ClusterName? = nil) {
        switch reply {
        case .fault(let fault) where fault.isUnavailable:
            self = .answered(.refused(.unavailable, fault.text))
        case .fault(let fault): self = .fault(code: fault.code, fault.text)
        case .value(let value):
            let answer = FederationAnswer(value, to: call, of: answering)
            self =
                answer.map { .answered($0) } ?? .fault(code: 0, "the answer has an unknown format")
        }
    }
}

extension HeartbeatAnswer {
    fileprivate init?(_ value: RPCValue) {
        guard value["status"]?.text == "ok", let name = value["node_id"]?.text else { return nil }
        let version = value["protocol"]?.text ?? ""
        self.init(
            name: ClusterName(name), at: value.timestamp,
            understandsContext: version.hasPrefix("parley/"), visit: value["visit"]?.number)
    }
}

extension FederationCall {
    /// True if the method's result has a field for an error code.
    fileprivate var hasErrorCode: Bool {
        switch self {
        case .heartbeat, .hostedRooms, .messageBroadcast, .memberEventBroadcast, .prepareDeletion:
            false
        case .joinRoom, .leaveRoom, .forwardMessage, .memberDisconnected, .commitDeletion,
            .rollbackDeletion:
            true
        }
    }
}

extension FederationRefusal {
    /// The documented error code.
    public var code: String {
        switch self {
        case .invalidRequest: "INVALID_REQUEST"
        case .invalidContent: "INVALID_CONTENT"
        case .roomNotFound: "ROOM_NOT_FOUND"
        case .notInRoom: "NOT_IN_ROOM"
        case .notMember: "NOT_MEMBER"
        case .unavailable: "ADMIN_NODE_UNAVAILABLE"
        case .outOfOrder: "OUT_OF_ORDER"
        case .unknown: "INTERNAL_ERROR"
        }
    }

    /// Unrecognized codes become `unknown`.
    public init(code: String) { self = Self.allCases.first { $0.code == code } ?? .unknown }
}

extension RPCReply {
    fileprivate static func record(_ members: KeyValuePairs<String, RPCValue?>) -> RPCReply {
        .value(.record(members))
    }

    /// A result with an error code. The documented members differ from method to method.
    fileprivate static func refusal(
        of call: FederationCall, _ refusal: FederationRefusal, _ reason: String,
        from name: ClusterName
    ) -> RPCReply {
        let method = call.parts.method
        let isJoin = method == .joinRoom
        let hasMessage = isJoin || method == .leaveRoom || method == .memberDisconnected
        let isDeletion = method == .commitDeletion || method == .rollbackDeletion
        return .record([
            "success": .bool(false), "node_id": isDeletion ? .string(name.text) : nil,
            hasMessage ? "message" : "error": .string(reason),
            "error_code": .string(refusal.code), "room_info": isJoin ? .null : nil,
            "messages": isJoin ? .array([]) : nil,
        ])
    }
}
