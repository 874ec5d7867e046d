import LiveLoop
import Protocols

/// Authorization of the requests that the driver answers itself, and access logging.
/// Changes only `logLimiter`, and writes to the log.
extension LiveNode {
    /// The problem to respond with if the caller lacks this permission; nil otherwise.
    func refusal(of permission: Permission, by access: Access?, from address: String)
        -> HTTPProblem?
    {
        guard let error = withNode({ $0.refusal(of: permission, by: access) }) else { return nil }
        return refuse(error, to: access, at: address, needs: "\(permission)")
    }

    /// The problem to respond with if the caller may not run this query; nil otherwise.
    func refusal(
        of query: ServiceMessage, by access: Access?, from address: String
    ) -> HTTPProblem? {
        guard let error = withNode({ $0.refusal(of: query, by: access) }) else { return nil }
        let problem = refuse(error, to: access, at: address, needs: query.rights)
        return problem != nil && error == .forbidden ? .forbidden(query) : problem
    }

    private func refuse(
        _ error: RequestError, to access: Access?, at address: String, needs: String
    ) -> HTTPProblem? {
        let isRefused = settings.access == .closed
        logRefusal(by: access?.caller, from: address, needs: needs, isRefused: isRefused)
        guard isRefused else { return nil }
        let cause: FailureCause? =
            error == .forbidden
            ? FailureCause(missing: needs)
            : withNode { $0.base.cause(ofEnded: access) }
        return HTTPProblem(error).explained(by: cause)
    }

    /// Logs a request that its token does not allow. In `watch` mode this shows operators whom
    /// `closed` would lock out.
    func logRefusal(by caller: String?, from address: String, needs: String, isRefused: Bool) {
        let caller = caller ?? "no token"
        // Rate-limit by caller and resource kind, so that in `watch` mode one refusal does not hide
        // another.
        let kind = needs.prefix { $0 != ":" }.prefix(30)
        guard let last = logLimiter.admit("access \(caller) \(kind)", loop.now) else { return }
        log.warning(
            isRefused ? "access refused" : "ACCESS=closed would refuse this",
            [
                "caller": .text(caller), "from": .text(address),
                "needs": .text(needs), "not_logged": .int(last.suppressed),
            ])
    }

    /// Logs who downloads a backup, because it contains the cluster's entire state.
    func logBackup(by caller: String?, to address: String) {
        log.info(
            "backup", ["caller": .text(caller ?? "no token"), "to": .text(address)])
    }

    /// Warns at startup if the node accepts remote clients without a token.
    func warnIfOpen() {
        let endpoints = [settings.webSocket, settings.http, settings.xmlRPC, settings.tcp]
            .compactMap {
                $0
            }
        guard settings.access != .closed, let endpoint = endpoints.first(where: { !$0.isLoopback })
        else { return }
        guard !settings.servesOnlyLoopback else {
            return log.info("ACCESS is not set: only clients with loopback addresses are served")
        }
        log.warning(
            "anyone who can reach this node can read and change everything: set ACCESS=closed to require "
                + "a token", ["address": "\(endpoint)"])
    }
}
