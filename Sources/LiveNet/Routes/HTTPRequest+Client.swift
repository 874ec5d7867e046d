import Protocols

/// Builds requests on the client side.
extension HTTPRequest {
    /// Percent-encodes the path segments and the query. Parameters with a nil value are omitted.
    init(
        _ method: HTTPMethod, _ path: String..., query: KeyValuePairs<String, String?> = [:],
        body: [UInt8] = []
    ) {
        let query = query.compactMap { name, value in
            value.map { "\(name)=\(pathSegment($0))" }
        }
        self.init(
            method: method,
            target: path.map { "/" + pathSegment($0) }.joined()
                + (query.isEmpty ? "" : "?" + query.joined(separator: "&")),
            body: body)
    }

    /// The request, made conditional on the value's version; 0 means that the value must not exist.
    func ifVersion(_ version: UInt64?) -> HTTPRequest {
        guard let version else { return self }
        var request = self
        if version == 0 {
            request.fields.append("If-None-Match", "*")
        } else {
            request.fields.append("If-Match", "\"\(version)\"")
        }
        return request
    }

    /// Encodes a client request as HTTP; nil if it has no route.
    public init?(_ request: ClientRequest) {
        switch request {
        case .service(let message, request: nil):
            guard let found = edge(of: message.service).httpRequest(for: message) else {
                return nil
            }
            self = found
            guard let call = message.call else { return }
            if call.isAttempt {
                fields.append(Call.attemptField, call.description)
            } else {
                fields.append("Idempotency-Key", call.key)
            }
        case .watch(let query, let knownIndex, let wait):
            guard let found = edge(of: query.service).httpRequest(for: query) else { return nil }
            self = found
            target +=
                (target.contains("?") ? "&" : "?") + "index=\(knownIndex)&wait=\(secondsText(wait))"
        case .chat(.signal(let signal, overHTTP: true)):
            self.init(.service(ServiceMessage(signal), request: nil))
        case .service, .openSession, .chat, .images: return nil
        }
    }
}
