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
}

/// Reads the parameters of a call in order.
package struct CallParameters: CallSource {
    private var names: ArraySlice<String>
    private var rest: ArraySlice<RPCValue>

    init(_ parameters: [RPCValue], of method: FederationMethod) {
        names = method.parameters[...]
        rest = parameters[...]
    }

    mutating func next<Parameter: CallParameter>() throws(RPCFault) -> Parameter {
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

/// A call parameter, with both a binary and an XML-RPC encoding.
package protocol CallParameter: Wire {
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
