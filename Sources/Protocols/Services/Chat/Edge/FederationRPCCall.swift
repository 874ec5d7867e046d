// Converts between federation calls and XML-RPC calls. The documented parameters come first,
// followed by the context as an additional struct unless it is empty.

extension RPCCall {
    public init(_ call: FederationCall, _ context: CallContext) {
        let (method, values) = call.parts
        var parameters: [RPCValue] = []
        for value in values { value.append(to: &parameters) }
        if !context.isEmpty {
            // Pad absent optional parameters, so that the context is not mistaken for one of them.
            while parameters.count < method.parameters.count { parameters.append(.null) }
            parameters.append(.context(context))
        }
        self.init(method.rawValue, parameters)
    }
}

extension FederationCall {
    /// Decodes an XML-RPC call.
    ///
    /// Throws the fault to answer with: -32601 for an unknown method, -32602 for parameters that the method does not
    /// take. Unknown members of structs are ignored.
    public static func read(
        _ call: RPCCall
    ) throws(RPCFault) -> (call: FederationCall, context: CallContext) {
        guard let method = FederationMethod(rawValue: call.method) else {
            throw .unknownMethod(call.method)
        }
        var parameters = CallParameters(call.parameters, of: method)
        let result = try FederationCall(method, from: &parameters)
        return (result, try parameters.context())
    }

    /// The method and its parameters in order.
    package var parts: (method: FederationMethod, parameters: [any CallParameter]) {
        switch self {
        case .heartbeat: (.heartbeat, [])
        case .hostedRooms: (.hostedRooms, [])
        case .joinRoom(let room, let user, let from): (.joinRoom, [room, user, from])
        case .leaveRoom(let room, let user, let from): (.leaveRoom, [room, user, from])
        case .forwardMessage(let room, let user, let content, let from):
            (.forwardMessage, [room, user, content, from])
        case .messageBroadcast(let room, let message): (.messageBroadcast, [room, message])
        case .memberEventBroadcast(let room, let event): (.memberEventBroadcast, [room, event])
        case .memberDisconnected(let room, let user, let from, let reason):
            (.memberDisconnected, [room, user, from, reason])
        case .prepareDeletion(let room, let transaction, let coordinator):
            (.prepareDeletion, [room, transaction, coordinator])
        case .commitDeletion(let room, let transaction, let name):
            (.commitDeletion, [room, transaction, name])
        case .rollbackDeletion(let room, let transaction): (.rollbackDeletion, [room, transaction])
        }
    }

    /// Reads the parameters of a method in the order of `parts`.
    private init(_ method: FederationMethod, from source: inout CallParameters) throws(RPCFault) {
        switch method {
        case .heartbeat: self = .heartbeat
        case .hostedRooms: self = .hostedRooms
        case .joinRoom: self = try source.make(Self.joinRoom)
        case .leaveRoom: self = try source.make(Self.leaveRoom)
        case .forwardMessage: self = try source.make(Self.forwardMessage)
        case .messageBroadcast: self = try source.make(Self.messageBroadcast)
        case .memberEventBroadcast: self = try source.make(Self.memberEventBroadcast)
        case .memberDisconnected: self = try source.make(Self.memberDisconnected)
        case .prepareDeletion: self = try source.make(Self.prepareDeletion)
        case .commitDeletion: self = try source.make(Self.commitDeletion)
        case .rollbackDeletion: self = try source.make(Self.rollbackDeletion)
        }
    }
}

/// Reads the parameters of a call in order.
package struct CallParameters {
    private var names: ArraySlice<String>
    private var rest: ArraySlice<RPCValue>

    init(_ parameters: [RPCValue], of method: FederationMethod) {
        names = method.parameters[...]
        rest = parameters[...]
    }

    fileprivate mutating func make<each Parameter: CallParameter>(
        _ make: (repeat each Parameter) -> FederationCall
    ) throws(RPCFault) -> FederationCall {
        make(repeat try next() as each Parameter)
    }

    private mutating func next<Parameter: CallParameter>() throws(RPCFault) -> Parameter {
        try Parameter(taking: &self)
    }

    fileprivate mutating func text() throws(RPCFault) -> String {
        let name = names.removeFirst()
        guard let text = rest.popFirst()?.text else {
            throw .invalidParameters("\(name): expected a string")
        }
        return text
    }

    /// A string; `nil` if it is absent or `<nil/>`. A struct at this position is the context.
    fileprivate mutating func optionalText() throws(RPCFault) -> String? {
        guard let value = rest.first, value.members == nil else { return nil }
        if !value.isNull { return try text() }
        rest.removeFirst()
        return nil
    }

    /// Decodes a struct with `read`.
    fileprivate mutating func structure<Value>(
        _ members: String, _ read: (RPCValue) -> Value?
    ) throws(RPCFault) -> Value {
        let name = names.removeFirst()
        guard let value = rest.popFirst(), value.members != nil, let result = read(value) else {
            throw .invalidParameters("\(name): expected a struct with \(members)")
        }
        return result
    }

    /// What follows the documented parameters: nothing, or one struct.
    fileprivate mutating func context() throws(RPCFault) -> CallContext {
        guard let value = rest.popFirst() else { return CallContext() }
        guard value.members != nil, rest.isEmpty else {
            throw .invalidParameters("there are too many parameters")
        }
        return CallContext(value)
    }
}

/// A call parameter with an XML-RPC encoding.
package protocol CallParameter {
    /// Appends the XML-RPC encoding to the preceding parameters, the first of which is the room.
    func append(to parameters: inout [RPCValue])
    /// Consumes the value from the next parameters.
    init(taking parameters: inout CallParameters) throws(RPCFault)
}

extension String: CallParameter {
    package func append(to parameters: inout [RPCValue]) { parameters.append(.string(self)) }
    package init(taking parameters: inout CallParameters) throws(RPCFault) {
        self = try parameters.text()
    }
}

extension Optional: CallParameter where Wrapped == String {
    package func append(to parameters: inout [RPCValue]) { self?.append(to: &parameters) }
    package init(taking parameters: inout CallParameters) throws(RPCFault) {
        self = try parameters.optionalText()
    }
}

extension UniqueID: CallParameter {
    package func append(to parameters: inout [RPCValue]) { parameters.append(.id(self)) }
    package init(taking parameters: inout CallParameters) throws(RPCFault) {
        self.init(naming: try parameters.text())
    }
}

extension ClusterName: CallParameter {
    package func append(to parameters: inout [RPCValue]) { parameters.append(.string(text)) }
    package init(taking parameters: inout CallParameters) throws(RPCFault) {
        self.init(try parameters.text())
    }
}

extension LeaveReason: CallParameter {
    package func append(to parameters: inout [RPCValue]) { parameters.append(.string(wireText)) }
    package init(taking parameters: inout CallParameters) throws(RPCFault) {
        self.init(text: try parameters.text())
    }
}

extension ChatMessage: CallParameter {
    package func append(to parameters: inout [RPCValue]) {
        parameters.append(.message(self, in: parameters[0]))
    }

    package init(taking parameters: inout CallParameters) throws(RPCFault) {
        self = try parameters.structure("message_id, username, content and sequence_number") {
            ChatMessage($0)
        }
    }
}

/// An event takes two parameters: its type and the event itself.
extension MemberEvent: CallParameter {
    package func append(to parameters: inout [RPCValue]) {
        parameters += [
            .string(kind == .joined ? "member_joined" : "member_left"),
            .memberEvent(self, in: parameters[0]),
        ]
    }

    package init(taking parameters: inout CallParameters) throws(RPCFault) {
        let kind: Kind
        switch try parameters.text() {
        case "member_joined": kind = .joined
        case "member_left": kind = .left
        default:
            throw .invalidParameters("event_type: expected member_joined or member_left")
        }
        self = try parameters.structure("username and member_count") { MemberEvent(kind, $0) }
    }
}
