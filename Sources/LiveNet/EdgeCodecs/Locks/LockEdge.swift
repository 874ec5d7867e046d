/// Locks over HTTP, below `/lock/{name}`, and the list of all at `/locks`.
///
/// ```
/// POST   /lock/report?ttl=60&wait=10&owner=alice   200 {"status": "lock acquired", "token": "17", ...}
/// PUT    /lock/report?token=17&ttl=60              200 {"status": "lock renewed", ...}
/// DELETE /lock/report?token=17                     200 {"status": "lock released", ...}
/// ```
public enum LockEdge: ServiceEdge {
    public static var service: UInt8 { Locks.number }
    public static var name: String { "lock" }

    public static let routes = [
        HTTPRoute(
            "lock.acquire", .post, "/lock/{name}", "Acquire a lock",
            query: [isShared, lease, wait, timeout, owner],
            responses: [
                .ok("you have the lock", ["status": .status("lock acquired")] + grant),
                HTTPResponseSpec(
                    409, "a deadlock, or the lease ended before the answer: ask again"),
                HTTPResponseSpec(423, "others have it"),
            ]
        ) { request in
            if request[owner] == "" { request.ignoredNames.append(owner.name) }
            let options = AcquireOptions(
                owner: request[owner] ?? "", isShared: request[isShared], lease: request[lease],
                wait: request[wait])
            return .lock(request.key, .acquire(options))
        },
        HTTPRoute(
            "lock.renew", .put, "/lock/{name}", "Renew a lock",
            query: [heldToken, lease], headers: [heldTokenHeader],
            responses: [.ok("the lock is renewed", ["status": .status("lock renewed")] + grant)]
                + noLongerHeld
        ) { .lock($0.key, .renew(fence: $0[heldToken], lease: $0[lease])) },
        HTTPRoute(
            "lock.release", .delete, "/lock/{name}", "Release a lock", query: [token],
            headers: [tokenHeader],
            responses: [.ok("it is released", release)] + noLongerHeld, isShareable: true
        ) { .lock($0.key, .release(fence: $0[token])) },
        HTTPRoute(
            "lock.get", .get, "/lock/{name}", "Who holds a lock", query: [index, changeWait],
            responses: [
                .ok(
                    "its state",
                    state + ["index": .integer("Pass it as `index` to wait for a change.")])
            ],
            isShareable: true
        ) { .locks(.state, $0.key) },
        HTTPRoute(
            "lock.list", .get, "/locks", "List the locks that are held",
            query: [CommonFields.after],
            responses: [.ok("one page", page)]
        ) { .locks(.list, $0[CommonFields.after] ?? "") },
    ]

    // MARK: Fields

    private static let isShared = Field(
        "lock_type", .choice([false, true]) { $0 ? "shared" : "exclusive" }, default: "exclusive",
        "Several owners can hold a shared lock together.")
    private static let lease = Field(
        "ttl", .seconds(Locks.minLease...Locks.maxLease), default: 60,
        "The lease: seconds from now until the lock expires.")
    private static let waitType = FieldType.seconds(.zero...Locks.maxWait)
    private static let wait = Field("wait", waitType, default: 0, "Seconds to wait for the lock.")
        .alias(of: CommonFields.wait)
    private static let timeout = Field("timeout", waitType, default: 0, "Another name for `wait`.")
        .alias(of: CommonFields.wait)
    private static let owner = Field(
        "owner", .label.bytes(0...TextRules.maximumName).name,
        "Who takes the lock. Deadlocks are found only among named owners.")
    private static let tokenType = FieldType.parsed(
        "the token that came when the lock was acquired", example: "17"
    ) { UInt64($0) }
    private static let token = Field(
        "token", tokenType, "The token that came when the lock was acquired.")
    private static let tokenHeader = Field("Lock-Token", tokenType, "Another place for `token`.")
        .alias(of: token)
    private static let heldToken = Field(required: token.name, tokenType, token.schema.description)
    private static let heldTokenHeader = Field(
        required: tokenHeader.name, tokenType, tokenHeader.schema.description
    ).alias(of: heldToken)
    private static let index = Field(
        "index", .unsigned, "Waits until the lock's `index` differs from this one."
    )
    .alias(of: CommonFields.index).excludes(CommonFields.consistency)
    private static let changeWait = Field(
        "wait", waitType, default: 60, "Seconds to wait for that change."
    )
    .alias(of: CommonFields.wait).ignored(without: index)

    private static let lockName = Schema.string("The name of the lock.")
    private static let leader = Schema.string("The leader of the cluster.").nullable
    private static let grant: Schema.Properties = [
        "lock_name": lockName, "lock_type": isShared.schema,
        "owner": .string("Who holds the lock.").nullable,
        "token": .string("Renews and releases the lock."),
        "fence": .integer("Higher than that of every earlier grant."),
        "expires_in": .number("Seconds until the lease ends."), "leader": leader,
    ]
    private static let release: Schema.Properties = [
        "status": .status("lock released"), "lock_name": lockName,
        "released_by": .string("Who held the lock.").nullable,
        "granted_to": .strings("The waiting owners who now have it."),
    ]
    static let claims: Schema.Properties = [
        "owners": .strings("The first holders of the lock."),
        "owner_count": .integer("The number of the lock's holders."),
        "waiters": .strings("The first owners who wait for the lock, in order."),
        "waiter_count": .integer("The number of requests that wait for the lock."),
        "fence": .integer("The fence of the last of `owners`.").nullable,
        "expires_in": .number("Seconds until the last of their leases ends.").nullable,
    ]
    private static let state =
        [
            "lock_name": lockName,
            "status": .choice(["held", "available"])("Whether anybody holds it."),
            "type": .string("`exclusive` or `shared`, while it is held.").nullable,
        ] + claims
    private static let page: Schema.Properties = [
        "locks": .array(.object(state), "The locks, by name."),
        "wait_for_graph": .array(
            .object([
                "owner": .string("Who waits."), "lock_name": lockName,
                "waits_for": .strings("Who holds that lock."),
            ]),
            "The named owners who wait for these locks."),
        "next": .next, "leader": leader,
    ]
    private static let noLongerHeld = [
        HTTPResponseSpec(404, "nobody has the lock"),
        HTTPResponseSpec(409, "it is not held with this token any more"),
    ]

    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        let name = message.key
        switch message.command(to: Locks.self) {
        case .acquire(let options)?:
            return HTTPRequest(
                .post, "lock", name,
                query: [
                    "lock_type": options.isShared ? "shared" : nil,
                    "ttl": secondsText(options.lease),
                    "wait": secondsText(options.wait), "owner": options.owner.unlessEmpty,
                ])
        case .renew(let fence, let lease)?:
            return HTTPRequest(
                .put, "lock", name, query: ["token": "\(fence)", "ttl": secondsText(lease)])
        case .release(let fence)?:
            return HTTPRequest(.delete, "lock", name, query: ["token": fence.map { "\($0)" }])
        case nil:
            return message == .locks(.list, name)
                ? HTTPRequest(.get, "locks", query: ["after": name.unlessEmpty])
                : HTTPRequest(.get, "lock", name)
        }
    }

    // MARK: Answers

    /// The response with a lock's state includes an `index`, for watches.
    public static func indexedQuery(of answer: ServiceMessage) -> ServiceMessage? {
        .locks(.state, answer.key)
    }

    public static func response(_ answer: ServiceMessage, in context: ResponseContext)
        -> HTTPResponse
    {
        let name = answer.key
        let leader = context.leader?.description
        switch answer.answer(of: Locks.self) {
        case .granted(let grant)?: return held("lock acquired", name, grant, leader)
        case .renewed(let grant)?: return held("lock renewed", name, grant, leader)
        case .held(let view)?:
            let problem = HTTPProblem(
                HTTPStatus(423), "Locked",
                "\(name) is held by others. Add ?wait= with a number of seconds to wait for it.")
            return problem.response { $0.claims(in: view) }
        case .deadlock(let owners)?:
            let problem = HTTPProblem(
                .conflict, "Deadlock",
                "These owners would wait for each other forever: "
                    + owners.joined(separator: ", ") + ".")
            return problem.response { $0.field("cycle", names(owners)) }
        case .released(let owner, let next)?:
            return .json {
                $0.field("status", "lock released")
                $0.field("lock_name", name)
                $0.field("released_by", owner.unlessEmpty)
                $0.field("granted_to", names(next))
            }
        case .free?:
            return HTTPProblem(.notFound, "Not held", "Nobody holds \(name).").response
        case .stale?:
            var detail =
                "\(name) is not held with this token: its lease has expired, or it was released."
            if case .acquire? = context.request.command(to: Locks.self) {
                detail = "\(name) was granted, but the lease has already expired. Try again."
            }
            return HTTPProblem(.conflict, "Stale token", detail).response
        case .state(let view)?:
            return .json {
                $0.field("lock_name", name)
                $0.fields(of: view)
                $0.field("index", context.index)
            }
        case .list(let locks, let next)?: return list(locks, next, leader)
        case nil: return HTTPProblem(.outcomeUnknown).response
        }
    }

    private static func held(
        _ status: String, _ name: String, _ grant: LockGrant, _ leader: String?
    ) -> HTTPResponse {
        .json {
            $0.field("status", status)
            $0.field("lock_name", name)
            $0.field("lock_type", grant.isShared ? "shared" : "exclusive")
            $0.field("owner", grant.owner.unlessEmpty)
            $0.field("token", "\(grant.fence)")
            $0.field("fence", grant.fence)
            $0.field("expires_in", seconds: grant.lease)
            $0.field("leader", leader)
        }
    }

    private static func list(
        _ found: [NamedLock], _ next: String?, _ leader: String?
    ) -> HTTPResponse {
        var (locks, next, size) = ([NamedLock](), next, 0)
        for lock in found {
            // The graph repeats all holders of a lock for each waiter.
            size += (lock.view.holders.count + 1) * (lock.view.waiters.count + 1) * 100
            if size > 1 << 20, !locks.isEmpty {
                next = lock.name
                break
            }
            locks.append(lock)
        }
        return .json {
            $0.field("locks", objects: locks) {
                $0.field("lock_name", $1.name)
                $0.fields(of: $1.view)
            }
            $0.key("wait_for_graph")
            $0.beginArray()
            for lock in locks {
                let holders = lock.view.holders.map(\.owner).filter { !$0.isEmpty }
                for waiter in lock.view.waiters where !waiter.isEmpty && !holders.isEmpty {
                    $0.beginObject()
                    $0.field("owner", waiter)
                    $0.field("lock_name", lock.name)
                    $0.field("waits_for", holders)
                    $0.endObject()
                }
            }
            $0.endArray()
            $0.field("next", next)
            $0.field("leader", leader)
        }
    }
}

extension JSONWriter {
    fileprivate mutating func fields(of view: LockView) {
        let isHeld = view.holderCount > 0
        field("status", isHeld ? "held" : "available")
        field("type", view.holders.first.map { $0.isShared ? "shared" : "exclusive" })
        claims(in: view)
    }

    /// Omits `status` and `type`, because a problem object has fields with those names.
    fileprivate mutating func claims(in view: LockView) {
        field("owners", names(view.holders.map(\.owner)))
        field("owner_count", view.holderCount)
        field("waiters", names(view.waiters))
        field("waiter_count", view.waiterCount)
        field("fence", view.holders.last?.fence)
        field("expires_in", seconds: view.holders.map(\.lease).max())
    }
}

/// Replaces empty owner names with "anonymous".
private func names(_ owners: [String]) -> [String] { owners.map { $0.unlessEmpty ?? "anonymous" } }
