/// Authorization of the requests that the driver answers itself, and access logging.
extension LiveNode {
    /// The problem to respond with if the caller lacks this permission; nil otherwise.
    func refusal(of need: Need, by access: Access?, from address: String) -> HTTPProblem? {
        guard let error = look({ $0.refusal(of: need, by: access) }) else { return nil }
        return refuse(error, to: access, at: address, needs: "\(need)")
    }

    /// The problem to respond with if the caller may not run this query; nil otherwise.
    func refusal(
        of question: ServiceMessage, by access: Access?, from address: String
    ) -> HTTPProblem? {
        guard let error = look({ $0.refusal(of: question, by: access) }) else { return nil }
        let problem = refuse(error, to: access, at: address, needs: question.rights)
        return problem != nil && error == .forbidden ? .forbidden(question) : problem
    }

    private func refuse(
        _ error: RequestError, to access: Access?, at address: String, needs: String
    ) -> HTTPProblem? {
        let isRefused = settings.access == .closed
        noteRefusal(by: access?.caller, from: address, needs: needs, isRefused: isRefused)
        guard isRefused else { return nil }
        var problem = HTTPProblem(error)
        if error == .forbidden {
            problem.detail = "This needs a token with `\(needs)`; nothing was done."
        }
        return problem
    }

    /// Logs a request that its token does not allow. In `watch` mode this shows operators whom
    /// `closed` would lock out.
    func noteRefusal(by caller: String?, from address: String, needs: String, isRefused: Bool) {
        let caller = caller ?? "no token"
        // Rate-limit by caller and resource kind, so that in `watch` mode one refusal does not hide
        // another.
        let kind = needs.prefix { $0 != ":" }.prefix(30)
        guard let last = rareLines.admit("access \(caller) \(kind)", loop.now) else { return }
        log.warning(
            isRefused ? "access refused" : "ACCESS=closed would refuse this",
            [
                "caller": .text(caller), "from": .text(address),
                "needs": .text(needs), "not_logged": .int(last.silent),
            ])
    }

    /// Logs who downloads a backup, because it contains the cluster's entire state.
    func noteBackup(by caller: String?, to address: String) {
        log.info(
            "backup", ["caller": .text(caller ?? "no token"), "to": .text(address)])
    }

    /// Warns at startup if the node accepts remote clients without a token.
    func noteAccess() {
        let places = [settings.webSocket, settings.http, settings.xmlRPC, settings.tcp].compactMap {
            $0
        }
        guard settings.access != .closed, let place = places.first(where: { !$0.isLoopback }) else {
            return
        }
        log.warning(
            "everybody who reaches this node can read and change everything: ACCESS=closed lets only clients with "
                + "a token in", ["address": "\(place)"])
    }
}
