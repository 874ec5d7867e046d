/// Whose token counts at this node. What it allows is the matter of `Node`.
extension ClientLoop {
    /// What a token allows that came over this connection; nil if the node wants none.
    func access(by token: HTTPToken?, from id: ConnectionID) throws(HTTPProblem) -> Access? {
        guard settings.access != .open else { return nil }
        do throws(HTTPProblem) {
            guard let token else {
                throw .unauthenticated("Send a token: Authorization: Bearer TOKEN.")
            }
            let access = try access(by: token.text)
            // A minute more, since clocks differ.
            guard
                !token.isInAddress
                    || access.expires.milliseconds - loop.wallTime.milliseconds <= 3_660_000
            else {
                throw .unauthenticated(
                    "A token in an address must expire within an hour, for addresses end up in logs."
                )
            }
            return access
        } catch {
            if settings.access == .watch {
                // Requests without a token are logged with what they ask for.
                if token != nil {
                    onNode {
                        $0.noteRefusal(
                            by: nil, from: $0.clients.address(of: id), needs: error.detail,
                            isRefused: false)
                    }
                }
                return nil
            }
            counters.withLock { $0.unauthenticated += 1 }
            throw error
        }
    }

    /// What the text of a token allows.
    func access(by token: String) throws(HTTPProblem) -> Access {
        let access: Access
        do throws(TokenError) {
            access = try keys.access(in: token, at: loop.wallTime)
        } catch {
            guard case .keysUnavailable = error else { throw .unauthenticated("\(error)") }
            // The token may be valid, and another node may have its key.
            var problem = HTTPProblem(.unavailable)
            problem.detail = "\(error)"
            throw problem
        }
        guard !view.revocations.has(access) else {
            throw .unauthenticated("The tokens of \(access.caller) were revoked.")
        }
        return access
    }

    /// Returns true if the token has a key that its provider may have published since the last refresh. The keys are
    /// then loaded again, and `resume` is called once, in a later turn.
    func awaitsKeys(for token: String, then resume: @escaping () -> Void) -> Bool {
        guard settings.access != .open, !settings.providers.isEmpty else { return false }
        do throws(TokenError) {
            _ = try keys.access(in: token, at: loop.wallTime)
            return false
        } catch {
            guard let name = error.issuerToRefresh,
                let provider = settings.providers.first(where: { $0.issuer.name == name })
            else { return false }
            keyWaiters.add(for: provider, resume)
            return true
        }
    }

    /// Refuses a revocation that names no identity provider of this node. Only operators learn which there are.
    func refusal(ofRevocation errand: HTTPErrand, by access: Access?) -> HTTPProblem? {
        guard case .ask(let request) = errand,
            access.map({ $0.write.contains { $0.kind == "*" || $0.kind == Need.node } })
                ?? (settings.access == .watch)
        else { return nil }
        return RevocationEdge.problem(with: request.message, issuers: keys.issuers)
    }
}

extension HTTPProblem {
    /// The problem of a request without a valid token.
    static func unauthenticated(_ detail: String) -> HTTPProblem {
        HTTPProblem(HTTPStatus(401), "\(RequestError.unauthenticated.code)", detail)
    }
}
