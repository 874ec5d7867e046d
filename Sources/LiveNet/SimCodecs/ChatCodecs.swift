import LiveCodecs
import LiveRoutes
import Protocols
import SimNet

/// The real codecs, which a program or a test passes to a `World` for byte mode.
public let chatCodecs: ByteCodecs? = {
    var codecs = webSocketCodecs
    codecs.http = httpCodecs
    codecs.session = sessionCodecs
    return codecs
}()

private let webSocketCodecs = ByteCodecs(
    encodeRequest: { request in
        var bytes: [UInt8] = []
        ChatJSON.encode(request, into: &bytes)
        return bytes
    },
    decodeRequest: { text in
        switch MessageRequest(JSONReader()).decode(text) {
        case .request(let request, _): return .request(request)
        case .authenticate(let token): return .authenticate(token: token)
        case .ping: return .ping
        case .invalid(let reply): return .refused(reply)
        }
    },
    encodeMessage: { message in
        var bytes: [UInt8] = []
        ChatJSON.encode(message, in: ChatJSON.Cluster(node: NodeID(1)), into: &bytes)
        return bytes
    },
    decodeMessage: { text in
        do throws(ChatJSON.DecodeError) {
            return try ChatJSON.message(parsing: text, with: JSONReader())
        } catch {
            return nil
        }
    })

private let sessionCodecs = SessionCodecs(
    encode: { ChatJSON.encode($0, at: WallTime(milliseconds: 0)) },
    inflate: { bytes, kind, limit in
        Result { () throws(WebSocketError) in
            try MessageDeflate().inflated(bytes, as: kind, limit: limit)
        }
    })

private let idField = "Image-ID"

private let httpCodecs = HTTPCodecs(
    request: {
        var request = HTTPRequest($0)
        if case .service(let message, _) = $0, let rule = request.flatMap(ServiceRoutes.retryRule) {
            precondition(rule == RetryRule(message), "the libraries retry \(message) by \(rule)")
        }
        if case .service(let message, _) = $0, message.service == Images.number {
            request?.fields.append(idField, message.key)
        }
        return request
    },
    route: { request in
        let (action, subject, _) = HTTPRouter.action(of: request, at: SimulatedHost())
        // A real node gives a new image a random id and the current time. Replace both, to keep
        // runs deterministic.
        guard let id = request.fields[idField] else { return (action, subject) }
        switch action {
        case .service(let creation): return (.service(creation.creating(id)), subject)
        case .createImage(let creation, let hasChecksum):
            return (.createImage(creation.creating(id), hasChecksum: hasChecksum), subject)
        default: return (action, subject)
        }
    },
    response: { answer, request in
        request.response(
            answer,
            in: ResponseContext(
                request: request.message, isLocalRead: false, leader: nil, live: [], index: 0))
    },
    problem: { $0.response },
    error: { response in
        // A response to HEAD has only a status.
        guard !response.body.isEmpty else {
            return RequestError.allCases.first { HTTPProblem($0).status == response.status }
        }
        let reader = JSONReader()
        guard (try? reader.parse(response.body)) != nil, let title = reader.string("title") else {
            return nil
        }
        return RequestError.decoded(code: title, cause: reader.string("cause"))
    })

extension ServiceRequest {
    /// The same request for a new image, but with this ID and without a time. Others stay as they are.
    fileprivate func creating(_ id: String) -> ServiceRequest {
        guard let change = command.command(to: Images.self), var new = change.newImage else {
            return self
        }
        new.at = WallTime(milliseconds: 0)
        let isShort = if case .begin = change { true } else { false }
        let creation = ServiceMessage.image(id, isShort ? .begin(new) : .make(new))
        let batch = message.batch.map { ServiceMessage(Batch([creation], key: $0.key)) }
        return ServiceRequest(
            batch ?? creation, service: service, keyedCommand: batch == nil ? nil : creation,
            nodeRequest: .service(batch ?? creation, request: nil))
    }
}

/// A node whose clients use only its services.
private final class SimulatedHost: HTTPHost {
    let routeRequest = RouteRequest(JSONReader())
    let clusterVersion = NodeConfiguration.newestVersion

    // The simulated node authorizes its clients itself.
    let requiresTokens = false
    let allowedOrigins = AllowedOrigins.all
    func access(cachedFor fields: HTTPFields) -> Access? { nil }
    func access(by token: HTTPToken?) -> Access? { nil }
    func methods(at path: [String]) -> [HTTPMethod] { [] }
    func calls(in body: [UInt8]) -> RPCRequest {
        RPCRequest(RPCPlan(context: body), to: ClusterName("node1"), at: nil)
    }
}
