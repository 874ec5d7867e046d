/// What a token must allow for a request, according to docs/building/Access.md.
///
/// It reads only the fields of tokens and of the state, never the node's own rules.
package enum PermissionModel {
    /// Access to one resource, or to all of a kind if `name` is nil.
    package struct Right: Equatable, Sendable {
        var kind: String
        var name: String?
        var isWrite: Bool
        /// If set, the right counts only in a token of this user.
        var subject: String?
        /// It covers all names that start with `name`.
        var isPrefix = false
        /// If set, the token must also be able to act as this user.
        var actingUser: String?
        /// The right does not count in the tokens of these users.
        var excluded: [String] = []

        /// Every token that has a user grants this, and no entry does.
        static let anyUser = Right("sub", nil)
        /// Every token grants this that may moderate some room.
        static let anyModerator = Right("moderate", "\0")

        package init(_ kind: String, _ name: String?, isWrite: Bool = true, subject: String? = nil)
        {
            self.kind = kind
            self.name = name
            self.isWrite = isWrite
            self.subject = subject
        }

        /// The narrowest entry of a token that grants it.
        var entry: String {
            kind == "*" ? kind : kind + (isPrefix || name == nil ? "*:" : ":") + (name ?? "")
        }
    }

    /// The rights for one request.
    package struct Needs: Sendable {
        /// A token needs one right of each list.
        package var alternatives: [[Right]] = []
        /// The request names a room or image that the node does not know, so it may have to catch
        /// up before it refuses.
        package var isUncertain = false
        /// A token that has this right to read must also have it for writing.
        var writeIfReadable: Right?
        /// The users in whose names it writes, and whether it sends or edits a message.
        var writers: [String?] = []
        var hasMessage = false
        var createsOrDeletesRoom = false

        package init(alternatives: [[Right]] = []) { self.alternatives = alternatives }

        package var hasAlternatives: Bool { alternatives.contains { $0.count > 1 } }

        mutating func add(_ part: Needs) {
            alternatives += part.alternatives
            writers += part.writers
            if part.isUncertain { isUncertain = true }
            if part.hasMessage { hasMessage = true }
            if part.createsOrDeletesRoom { createsOrDeletesRoom = true }
        }

        func writing(as user: String?, isMessage: Bool = false) -> Needs {
            var needs = self
            needs.writers = [user]
            needs.hasMessage = isMessage
            return needs
        }

        var creatingOrDeletingRoom: Needs {
            var needs = self
            needs.createsOrDeletesRoom = true
            return needs
        }

        /// The error for a valid token, if any.
        package func refusal(of token: Access, _ revocations: Revocations) -> RequestError? {
            guard areMet(by: token) else { return .forbidden }
            let isRevoked = writers.contains { user in
                let future = WallTime(milliseconds: .max)
                let next = Access(issuer: token.issuer, user: user, issued: future, expires: future)
                return revocation(of: next, in: revocations) != nil
            }
            return isRevoked ? .userRevoked : nil
        }

        package func areMet(by token: Access) -> Bool {
            if hasMessage, token.forbidsSending { return false }
            if createsOrDeletesRoom, token.forbidsCreating { return false }
            if var right = writeIfReadable, grants(token, right) {
                right.isWrite = true
                guard grants(token, right) else { return false }
            }
            return alternatives.allSatisfy { $0.contains { grants(token, $0) } }
        }
    }

    // MARK: Tokens

    package static func grants(_ token: Access, _ right: Right) -> Bool {
        if right == .anyUser { return token.user != nil }
        if right == .anyModerator {
            return token.write.contains { ["moderate", "*"].contains($0.kind) }
        }
        if let user = right.actingUser, !grants(token, Right("user", user)) { return false }
        if right.excluded.contains(where: { isSame($0, token.user) }) { return false }
        if right.subject != nil, !isSame(right.subject, token.user) { return false }
        if right.kind == "user", let name = right.name, isSame(token.user, name) { return true }
        func covers(_ scope: Scope) -> Bool {
            includes(
                scope, kind: right.kind, name: right.name ?? "",
                isPrefix: right.isPrefix || right.name == nil)
        }
        return token.write.contains(where: covers)
            || !right.isWrite && token.read.contains(where: covers)
    }

    /// True if `scope` covers everything that the other entry does. Names are compared as bytes.
    static func includes(_ scope: Scope, kind: String, name: String, isPrefix: Bool) -> Bool {
        guard scope.kind == kind else { return scope.kind == "*" }
        return scope.isPrefix
            ? name.utf8.starts(with: scope.name.utf8) : !isPrefix && isSame(scope.name, name)
    }

    static func isSame(_ a: String?, _ b: String?) -> Bool {
        a.map { Array($0.utf8) } == b.map { Array($0.utf8) }
    }

    package static func caller(of token: Access) -> String {
        token.issuer + (token.user.map { "/" + $0 } ?? "")
    }

    /// The last millisecond in which a token is valid: clocks may differ by a minute.
    package static func lastValid(_ token: Access) -> Int64 { token.expires.milliseconds + 60_000 }

    /// The revocation that covers a token, if there is one.
    static func revocation(of token: Access, in revocations: Revocations) -> Revocation? {
        guard revocations.count > 0 else { return nil }
        var names = [token.issuer, caller(of: token)]
        if token.issuer.hasSuffix("/") {
            names += [String(token.issuer.dropLast()), token.issuer + (token.user ?? "")]
        }
        return names.compactMap { revocations.table[TextKey($0)] }.first { revocation in
            guard let limit = revocation.issuedBefore, let issued = token.issued else {
                return true
            }
            return issued.milliseconds <= limit.milliseconds
        }
    }

    // MARK: Requests

    /// Nil for a malformed request, which a node may refuse for either reason.
    package static func needs(
        of request: ClientRequest, by caller: String, _ node: Node
    ) -> Needs? {
        var needs = Needs()
        switch request {
        case .openSession: needs.alternatives = [[Right("register", nil)]]
        case .service(let message, nil) where message.bulk != nil:
            for operation in message.operations {
                guard operation.service != Bulk.service,
                    let part = self.needs(of: .service(operation, request: nil), by: caller, node)
                else { return nil }
                needs.add(part)
            }
        case .service(let message, _), .watch(let message, _, _):
            let batch = message.batch
            for part in batch?.commands ?? [message] {
                if case .service = request, batch == nil || !part.isQuery,
                    let room = self.needs(ofChat: part, node)
                {
                    needs.add(room)
                    continue
                }
                guard batch == nil || !part.isQuery, !part.isAnswer,
                    let right = requiredRight(for: part)
                else { return nil }
                needs.alternatives.append([right])
                if case .values(let keys)? = part.cacheQuery {
                    needs.alternatives += keys.map { [Right("cache", $0, isWrite: false)] }
                }
                if case .putSource(_, let source, _, _)? = part.command(to: Queues.self) {
                    var rooms = Right("moderate", source.rooms, isWrite: false)
                    rooms.isPrefix = true
                    if source.events != [.image] { needs.alternatives.append([rooms]) }
                    if source.events.contains(.image) {
                        needs.alternatives.append([Right("image", nil, isWrite: false)])
                    }
                }
                if part.service == Images.number { addImages(part, caller, node, to: &needs) }
            }
            guard case .service(_, let numbering?) = request else { break }
            guard numbering.sequence > 0 else { return nil }
            // Sessions of other services exist only for tests.
            let kind = message.service == Registers.number ? "register" : "*"
            needs.alternatives.append([Right(kind, nil)])
        case .images(.append(let id, _, _, _, _)):
            let own = ownership(of: node.state.images[id], by: caller)
            needs.alternatives = [[Right("image", id)] + (own.map { [$0] } ?? [])]
        case .images: break
        case .chat(let request): return self.needs(of: request, node)
        }
        return needs
    }

    private static func requiredRight(for message: ServiceMessage) -> Right? {
        func right<Query: Wire>(_ kind: String, lists: [Query]) -> Right? {
            guard message.isQuery else { return Right(kind, message.key) }
            guard let query = try? Query(decoding: message.body) else { return nil }
            return Right(kind, lists.contains(query) ? nil : message.key, isWrite: false)
        }
        func covering(_ right: Right?, prefix isPrefix: Bool) -> Right? {
            var right = right
            right?.isPrefix = isPrefix
            return right
        }
        switch message.service {
        case Registers.number:
            let isList = message.isQuery && (try? RegisterQuery(decoding: message.body)) != .value
            return covering(right("register", lists: [RegisterQuery]()), prefix: isList)
        case Locks.number: return right("lock", lists: [LockQuery.list])
        case Cache.number:
            let isPrefix = message.isListQuery || message.command(to: Cache.self) == .removePrefix
            return covering(right("cache", lists: [CacheQuery]()), prefix: isPrefix)
        case Images.number:
            guard message.isQuery else { return Right("image", message.key) }
            return (try? ImageLookup(decoding: message.body)).map {
                Right("image", $0.query == .state ? message.key : nil, isWrite: false)
            }
        case Members.number, Revocations.number: return right("node", lists: [Nothing()])
        case Queues.number:
            guard message.isQuery else { return Right("queue", message.key) }
            switch try? QueueQuery(decoding: message.body) {
            case .state?, .dead?, .settings?: return Right("queue", message.key, isWrite: false)
            case .list?: return Right("queue", nil, isWrite: false)
            // These show what workers and senders have stored.
            case .job?, .jobs?, .schedule?, .schedules?, .named?, .source?, .sources?:
                return Right("queue", message.key)
            case nil: return nil
            }
        default: return Right("*", nil, isWrite: !message.isQuery)
        }
    }
}
