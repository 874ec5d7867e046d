/// Requests as clients write them.
extension HTTPRequest {
    /// Makes a request. The segments of the path are encoded here; parameters without a value are left out.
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

    /// The same request on the condition that the value has this version; 0 means that there must be no value.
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

    /// The HTTP request that asks for this; nil if no route takes it.
    public init?(_ request: ClientRequest) {
        switch request {
        case .service(let message, request: nil):
            guard let found = edge(of: message.service).httpRequest(for: message) else {
                return nil
            }
            self = found
        case .watch(let query, let known, let wait):
            guard let found = edge(of: query.service).httpRequest(for: query) else { return nil }
            self = found
            target +=
                (target.contains("?") ? "&" : "?") + "index=\(known)&wait=\(secondsText(wait))"
        case .service, .openSession, .chat, .images: return nil
        }
    }
}
