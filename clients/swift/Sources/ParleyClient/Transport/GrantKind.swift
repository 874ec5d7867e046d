import Foundation

/// What an operation can be granted.
enum GrantKind: Sendable {
    case lock(String, hasOwner: Bool)
    /// With `ack=auto`, jobs cannot be returned.
    case jobs(queue: String, isReturnable: Bool)
    /// An upload that has bytes, or needs none, may be complete at once.
    case upload(mayComplete: Bool)
    /// A batch or a bulk, with an entry for each operation.
    case list([GrantKind?])

    /// Nil if nothing can be granted. A caller with its own key can ask for its grants again, so
    /// those stay.
    init?(method: String, target: String, parameters: [String: JSON], body: () -> JSON?) {
        // `URLComponents` would escape the % in a caller's path such as "/lock/é%20a" again.
        let parts = target.split(separator: "?", maxSplits: 1)
        let path = (parts.first ?? "").split(separator: "/").map(String.init)
        let name = path.count > 1 ? path[1].removingPercentEncoding ?? path[1] : ""
        func value(_ wanted: String) -> String? {
            var pairs = parameters.filter { $0.value != .null }.map { ($0, $1.string ?? "\($1)") }
            for pair in parts.dropFirst().flatMap({ $0.split(separator: "&") }) {
                let key = pair.prefix { $0 != "=" }
                pairs.append((String(key), String(pair.dropFirst(key.count + 1))))
            }
            return pairs.first { $0.0.lowercased().filter(\.isLetter) == wanted }?.1
        }
        switch (method.uppercased(), path.first, path.count) {
        case ("POST", "lock", 2):
            self = .lock(name, hasOwner: value("owner")?.isEmpty == false)
        case ("POST", "queue", 3) where path[2] == "receive", ("GET", "queue", 2):
            self = .jobs(queue: name, isReturnable: value("ack") == nil)
        case ("POST", "images", 1):
            self = .upload(mayComplete: body() != nil || Int(value("uploadlength") ?? "") ?? 0 < 1)
        case ("POST", "batch", 1), ("POST", "bulk", 1):
            let operations = body()?["operations"].array ?? []
            guard let kind = Self(list: operations.map(Self.init(operation:))) else { return nil }
            self = kind
        default: return nil
        }
        if value("idempotencykey") != nil { return nil }
    }

    init?(list kinds: [GrantKind?]) {
        guard kinds.contains(where: { $0 != nil }) else { return nil }
        self = .list(kinds)
    }

    /// An operation's parameters may be in its path, its `query`, its `headers` or its members.
    private init?(operation: JSON) {
        let parameters = [operation, operation["query"], operation["headers"]]
            .reduce(into: [String: JSON]()) { $0.merge($1.object ?? [:]) { $1 } }
        self.init(
            method: operation["method"].string ?? "", target: operation["path"].string ?? "",
            parameters: parameters, body: { operation["body"] })
    }

    /// After an unknown outcome, a named owner may look its lock up and use it.
    var canBeLookedUp: Bool {
        switch self {
        case .lock(_, let hasOwner): hasOwner
        case .jobs, .upload: false
        case .list(let kinds): kinds.contains { $0?.canBeLookedUp == true }
        }
    }

    /// Giving back undoes all that the operation does, so it may be sent even after its call.
    var isReversible: Bool {
        switch self {
        case .lock: true
        case .jobs(_, let isReturnable): isReturnable
        case .upload(let mayComplete): !mayComplete
        case .list(let kinds): kinds.allSatisfy { $0?.isReversible == true }
        }
    }
}

extension GrantKind {
    init?(_ request: Request) {
        self.init(
            method: request.route.method, target: request.target,
            parameters: request.headers.mapValues(JSON.string)
        ) {
            request.body.map { (try? JSONDecoder().decode(JSON.self, from: $0)) ?? .null }
        }
    }
}
