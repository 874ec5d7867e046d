/// How to answer one XML-RPC call.
public enum RPCTask: Equatable, Sendable {
    /// The reply is already known.
    case reply(RPCReply)
    /// The node answers. `transaction` is the caller's transaction ID if that is not a UUID.
    case federation(FederationCall, CallContext, transaction: String? = nil)
}

/// How to answer an XML-RPC request: a single call, or the calls of a `system.multicall`.
public struct RPCPlan: Equatable, Sendable {
    /// The tasks in the order of the answers.
    public var tasks: [RPCTask]
    /// The answers go out together as one array.
    public var isMulticall: Bool

    /// The maximum number of calls in a `system.multicall`.
    public static let maximumCalls = 64

    /// Plans the answer to a call. Each invalid call of a multicall gets a fault of its own.
    public init(_ call: RPCCall) {
        guard call.method == RPCPlan.multicall else {
            self.init(tasks: [RPCPlan.task(for: call)], isMulticall: false)
            return
        }
        guard call.parameters.count == 1, let calls = call.parameters[0].elements else {
            self.init(refusing: .invalidParameters("expected one array of calls"))
            return
        }
        guard calls.count <= RPCPlan.maximumCalls else {
            self.init(refusing: .limit("at most \(RPCPlan.maximumCalls) calls in a multicall"))
            return
        }
        self.init(tasks: calls.map { RPCPlan.task(forElement: $0) }, isMulticall: true)
    }

    /// A plan that answers with a fault.
    public init(refusing fault: RPCFault) {
        self.init(tasks: [.reply(.fault(fault))], isMulticall: false)
    }

    private init(tasks: [RPCTask], isMulticall: Bool) {
        self.tasks = tasks
        self.isMulticall = isMulticall
    }

    private static func task(forElement element: RPCValue) -> RPCTask {
        guard let method = element["methodName"]?.text, let params = element["params"]?.elements
        else {
            return .reply(.fault(.invalidParameters("expected methodName and params")))
        }
        guard method != multicall else {
            return .reply(.fault(.invalidParameters("a multicall in a multicall is not allowed")))
        }
        return task(for: RPCCall(method, params))
    }

    private static func task(for call: RPCCall) -> RPCTask {
        if call.method.utf8.starts(with: "system.".utf8) { return .reply(introspect(call)) }
        do {
            let (read, context) = try FederationCall.read(call)
            guard case .prepareDeletion = read, let name = call.parameters[1].text,
                UniqueID(name) == nil
            else { return .federation(read, context) }
            return .federation(read, context, transaction: name)
        } catch {
            return .reply(.fault(error))
        }
    }

    // MARK: Introspection

    private static let multicall = "system.multicall"

    /// All methods, with the types of the result and the parameters.
    private static let methods: [(name: String, signature: [String], help: String)] =
        FederationMethod.allCases.map { ($0.rawValue, $0.signature, $0.help) } + [
            ("system.listMethods", ["array"], "system.listMethods(): the names of all methods"),
            (
                "system.methodHelp", ["string", "string"],
                "system.methodHelp(name): what the method does"
            ),
            (
                "system.methodSignature", ["array", "string"],
                "system.methodSignature(name): the types of its result and parameters"
            ),
            (
                multicall, ["array", "array"],
                "system.multicall(calls): runs each {methodName, params}; returns [result] or a fault for each"
            ),
        ]

    private static func introspect(_ call: RPCCall) -> RPCReply {
        switch call.method {
        case "system.listMethods":
            guard call.parameters.isEmpty else {
                return .fault(.invalidParameters("there are too many parameters"))
            }
            return .value(.array(methods.map { .string($0.name) }))
        case "system.methodHelp", "system.methodSignature":
            guard call.parameters.count == 1, let name = call.parameters[0].text else {
                return .fault(.invalidParameters("expected the name of a method"))
            }
            guard let method = methods.first(where: { $0.name == name }) else {
                return .fault(.unknownMethod(name))
            }
            return call.method == "system.methodHelp"
                ? .value(.string(method.help))
                : .value(.array([.array(method.signature.map { .string($0) })]))
        default: return .fault(.unknownMethod(call.method))
        }
    }
}
