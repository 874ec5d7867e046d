import LiveCodecs
import Protocols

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
                .ok("you have the lock", acquired),
                HTTPResponseSpec(
                    409, "a deadlock, or the lease ended before the answer: ask again"),
                HTTPResponseSpec(423, "others have it"),
            ], retry: .attempt
        ) { request in
            if request[owner] == "" { request.ignoredNames.append(owner.name) }
            let options = AcquireOptions(
                owner: request[owner] ?? "", isShared: request[isShared], lease: request[lease],
                wait: request[wait])
            return .lock(request.key, .acquire(options))
        },
        HTTPRoute(
            "lock.renew", .put, "/lock/{name}", "Renew a lock",
            query: [heldToken, renewedLease, CommonFields.shorten], headers: [heldTokenHeader],
            responses: [.ok("the lock is renewed", renewed)] + noLongerHeld
        ) { request in
            let fence = request[heldToken]
            let lease = request[renewedLease]
            guard request[CommonFields.shorten], let lease else {
                return .lock(request.key, .extend(fence: fence, lease: lease))
            }
            return .lock(request.key, .renew(fence: fence, lease: lease))
        },
        HTTPRoute(
            "lock.release", .delete, "/lock/{name}", "Release a lock", query: [token],
            headers: [tokenHeader],
            responses: [.ok("it is released", release)] + noLongerHeld, isShareable: true
        ) { .lock($0.key, .release(fence: $0[token])) },
        HTTPRoute(
            "lock.get", .get, "/lock/{name}", "Who holds a lock", query: [index, changeWait],
            responses: [.ok("its state", indexedState)],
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
        "lock_type", .choice([false, true], name: typeName), default: "exclusive",
        "Several owners can hold a shared lock together.")
    private static let leaseType = FieldType.seconds(Locks.minLease...Locks.maxLease)
    private static let lease = Field(
        "ttl", leaseType, default: 60, "The lease: seconds from now until the lock expires.")
    private static let renewedLease = Field(
        "ttl", leaseType,
        "Seconds from now until the lock expires. By default, the last `ttl` of this holder.")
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

    // MARK: Responses

    private static let lockName = Schema.string("The name of the lock.")
    private static let leader = Schema.string("The leader of the cluster.")
    private static let acquired = grant("lock acquired")
    private static let renewed = grant("lock renewed")

    private static func grant(_ status: String)
        -> Shape<(name: String, grant: LockGrant, leader: NodeID?)>
    {
        Shape {
            $0.status(status)
            $0.member("lock_name", lockName) { $0.name }
            $0.member(isShared) { typeName(isShared: $0.grant.isShared) }
            $0.member("owner", "Who holds the lock.") { $0.grant.owner.unlessEmpty }
            $0.member("token", "Renews and releases the lock.") { QuotedNumber($0.grant.fence) }
            $0.member("fence", "Higher than that of every earlier grant.") { $0.grant.fence }
            $0.member("expires_in", "Seconds until the lease ends.") { $0.grant.lease }
            $0.member("leader", leader) { $0.leader }
        }
    }

    private static let release = Shape<(name: String, owner: String, next: [String])> {
        $0.status("lock released")
        $0.member("lock_name", lockName) { $0.name }
        $0.member("released_by", "Who held the lock.") { $0.owner.unlessEmpty }
        $0.member("granted_to", "The waiting owners who now have it.") { names($0.next) }
    }
    static let deadlock = Shape<[String]> { $0.member("cycle", "The owners in a deadlock.", names) }
    /// Omits `status` and `type`, because a problem object has members with those names.
    static let claims = Shape<LockView> {
        $0.member("owners", "The first holders of the lock.") { names($0.holders.map(\.owner)) }
        $0.member("owner_count", "The number of the lock's holders.") { $0.holderCount }
        $0.member("waiters", "The first owners who wait for the lock, in order.") {
            names($0.waiters)
        }
        $0.member("waiter_count", "The number of requests that wait for the lock.") {
            $0.waiterCount
        }
        $0.member("fence", "The fence of the last of `owners`.") { $0.holders.last?.fence }
        $0.member("expires_in", "Seconds until the last of their leases ends.") {
            $0.holders.map(\.lease).max()
        }
    }
    private static let state = Shape<NamedLock> {
        $0.member("lock_name", lockName) { $0.name }
        $0.member("status", .choice(["held", "available"])("Whether anybody holds it.")) {
            $0.view.holderCount > 0 ? "held" : "available"
        }
        $0.member("type", "`exclusive` or `shared`, while it is held.") {
            $0.view.holders.first.map { typeName(isShared: $0.isShared) }
        }
        $0.include(claims) { $0.view }
    }
    private static let indexedState = Shape<(lock: NamedLock, index: UInt64)> {
        $0.include(state) { $0.lock }
        $0.member("index", "Pass it as `index` to wait for a change.") { $0.index }
    }
    private static let waiter = Shape<(owner: String, lock: String, holders: [String])> {
        $0.member("owner", "Who waits.") { $0.owner }
        $0.member("lock_name", lockName) { $0.lock }
        $0.member("waits_for", "Who holds that lock.") { $0.holders }
    }
    private static let page = Shape<(locks: [NamedLock], next: String?, leader: NodeID?)> {
        $0.list("locks", of: state, "The locks, by name.") { $0.locks }
        $0.list("wait_for_graph", of: waiter, "The named owners who wait for these locks.") {
            $0.locks.flatMap { lock -> [(owner: String, lock: String, holders: [String])] in
                let holders = lock.view.holders.map(\.owner).filter { !$0.isEmpty }
                let waiters = lock.view.waiters.filter { !$0.isEmpty && !holders.isEmpty }
                return waiters.map { ($0, lock.name, holders) }
            }
        }
        $0.member("next", .next) { $0.next }
        $0.member("leader", leader) { $0.leader }
    }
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
        case .extend(let fence, let lease)?:
            return HTTPRequest(
                .put, "lock", name,
                query: [
                    "token": "\(fence)", "ttl": lease.map { secondsText($0) },
                    "shorten": lease == nil ? nil : "false",
                ])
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
        let leader = context.leader
        switch answer.answer(of: Locks.self) {
        case .granted(let grant)?: return acquired.response((name, grant, leader))
        case .renewed(let grant)?: return renewed.response((name, grant, leader))
        case .held(let view)?:
            let problem = HTTPProblem(
                HTTPStatus(423), "Locked",
                "\(name) is held by others. \(HTTPAdvice.waitForLock.rawValue).")
            return problem.response(with: claims, view)
        case .deadlock(let owners)?:
            let problem = HTTPProblem(
                .conflict, "Deadlock",
                "These owners would wait for each other forever: "
                    + owners.joined(separator: ", ") + ".")
            return problem.response(with: deadlock, owners)
        case .released(let owner, let next)?: return release.response((name, owner, next))
        case .free?:
            return HTTPProblem(.notFound, "Not held", "Nobody holds \(name).").response
        case .stale?:
            var detail =
                "\(name) is not held with this token: its lease has expired, or it was released."
            switch context.request.command(to: Locks.self) {
            case .acquire?:
                detail = "\(name) was granted, but the lease has already expired. Try again."
            case .release(nil)?: detail = "\(name) has an owner, so its release needs the token."
            default: break
            }
            return HTTPProblem(.conflict, "Stale token", detail).response
        case .state(let view)?:
            return indexedState.response((NamedLock(name: name, view: view), context.index))
        case .list(let locks, let next)?: return list(locks, next, leader)
        case nil: return HTTPProblem(.outcomeUnknown).response
        }
    }

    private static func list(
        _ found: [NamedLock], _ next: String?, _ leader: NodeID?
    ) -> HTTPResponse {
        var locks = [NamedLock]()
        var next = next
        var size = 0
        for lock in found {
            // The graph repeats all holders of a lock for each waiter.
            size += (lock.view.holders.count + 1) * (lock.view.waiters.count + 1) * 100
            if size > 1 << 20, !locks.isEmpty {
                next = lock.name
                break
            }
            locks.append(lock)
        }
        return page.response((locks, next, leader))
    }
}

private func typeName(isShared: Bool) -> String { isShared ? "shared" : "exclusive" }

/// Replaces empty owner names with "anonymous".
private func names(_ owners: [String]) -> [String] { owners.map { $0.unlessEmpty ?? "anonymous" } }
