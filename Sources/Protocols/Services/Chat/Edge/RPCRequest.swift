/// One XML-RPC request. Its calls run in order and are answered together.
public struct RPCRequest: Equatable, Sendable {
    /// The name of this cluster, and the address at which others reach its XML-RPC port.
    private let cluster: ClusterName
    private let address: String?
    private let isMulticall: Bool
    private let maximumBytes: Int
    /// The tasks without an answer. The first one is a call for the node.
    private var tasks: ArraySlice<RPCTask>
    /// The answers so far: the elements of the multicall's array, or the whole document.
    private var answers: [UInt8] = []

    /// In a multicall, an answer that would make the response longer than `maximumBytes` becomes a
    /// fault. Otherwise a small request could produce a huge response.
    public init(
        _ plan: RPCPlan, to cluster: ClusterName, at address: String?, maximumBytes: Int = 16 << 20
    ) {
        self.cluster = cluster
        self.address = address
        self.maximumBytes = maximumBytes
        isMulticall = plan.isMulticall
        tasks = plan.tasks[...]
        addKnownReplies()
    }

    /// About how much memory the remaining calls and the answers so far take.
    var heldBytes: Int { answers.count + tasks.count * MemoryLayout<RPCTask>.stride }

    /// The next call for the node; nil when all are answered.
    public var next: ClientRequest? {
        guard case .federation(let call, let context, _)? = tasks.first else { return nil }
        return .chat(.call(call, context))
    }

    /// Records the node's answer to `next`. With `toAll`, it answers all remaining calls.
    public mutating func record(_ answer: FederationAnswer, toAll: Bool) {
        let answer = addressed(answer)
        repeat {
            guard case .federation(let call, _, let transaction)? = tasks.popFirst() else { return }
            add(answer.reply(to: call, from: cluster, transaction: transaction))
            addKnownReplies()
        } while toAll
    }

    private mutating func addKnownReplies() {
        while case .reply(let reply)? = tasks.first {
            tasks.removeFirst()
            add(reply)
        }
    }

    private mutating func add(_ reply: RPCReply) {
        guard isMulticall else { return answers = RPCWriter.encode(reply) }
        var element = RPCWriter.element(reply)
        if answers.count + element.count > maximumBytes {
            element = RPCWriter.element(
                .fault(.limit("the answers of the multicall are too long")))
        }
        answers += element
    }

    /// The answer, with this node's address added to the cluster's own rooms.
    private func addressed(_ answer: FederationAnswer) -> FederationAnswer {
        func addressed(_ room: HostedRoom) -> HostedRoom {
            guard room.address == nil, room.host == cluster else { return room }
            var room = room
            room.address = address
            return room
        }
        switch answer {
        case .hostedRooms(let rooms): return .hostedRooms(rooms.map(addressed))
        case .joined(let room, let members, let messages):
            return .joined(addressed(room), members: members, messages: messages)
        case .heartbeat, .left, .forwarded, .received, .vote, .finished, .refused: return answer
        }
    }

    /// The response, once everything is answered.
    public var response: HTTPResponse? {
        guard tasks.isEmpty else { return nil }
        let body =
            isMulticall
            ? RPCWriter.encode(
                result: Array("<value><array><data>".utf8) + answers
                    + Array("</data></array></value>".utf8))
            : answers
        return HTTPResponse(.ok, fields: ["Content-Type": "text/xml"], body: body)
    }
}

extension RPCWriter {
    /// Encodes one element of a multicall result: a one-element array, or a struct for a fault.
    fileprivate static func element(_ reply: RPCReply) -> [UInt8] {
        var writer = RPCWriter()
        switch reply {
        case .value(let value): writer.write(.array([value]))
        case .fault(let fault): writer.write(structure(of: fault))
        }
        return writer.bytes
    }
}
