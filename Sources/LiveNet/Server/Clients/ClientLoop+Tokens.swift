import LiveLoop
import LiveRoutes
import Protocols
import Synchronization

/// Authentication: which tokens are valid at this node. `Node` does the authorization.
/// Adds to `keyWaiters`, counts `unauthenticated` requests, and has the node log refusals.
extension ClientLoop {
    /// The access granted by a token sent on this connection; nil if the node requires no token.
    func access(by token: HTTPToken?, from id: ConnectionID) throws(HTTPProblem) -> Access? {
        guard settings.access != .open else { return nil }
        do throws(HTTPProblem) {
            guard let token else {
                throw .unauthenticated("Send a token: Authorization: Bearer TOKEN.")
            }
            let access = try access(by: token.text)
            // One hour, plus a minute for clock skew.
            guard
                !token.isInURL
                    || access.expires.milliseconds - loop.wallTime.milliseconds <= 3_660_000
            else {
                throw .unauthenticated(
                    "A token in a URL must expire within an hour, because URLs end up in logs."
                )
            }
            return access
        } catch {
            if settings.access == .watch {
                // Requests without a token are logged later, with the permission that they need.
                if token != nil {
                    onNode {
                        $0.logRefusal(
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

    /// Verifies a token and checks that it has not been revoked.
    func access(by token: String) throws(HTTPProblem) -> Access {
        let access: Access
        do throws(TokenError) {
            access = try keys.access(in: token, at: loop.wallTime)
        } catch {
            if case .keysUnavailable = error {
                // The token may be valid, and another node may have its key.
                throw HTTPProblem(.unavailable).explained(by: "\(error)")
            }
            var problem = HTTPProblem.unauthenticated("\(error)")
            problem.tokenTimes = error.times
            throw problem
        }
        guard !view.revocations.isRevoked(access) else {
            throw HTTPProblem(.unauthenticated).explained(by: FailureCause(revoked: access))
        }
        return access
    }

    /// Returns true if the token's key may have been published since the provider's last refresh.
    /// The keys are then reloaded, and `resume` is called once, in a later loop iteration.
    func deferUntilKeysLoaded(for token: String, then resume: @escaping () -> Void) -> Bool {
        guard let provider = provider(toRefreshFor: token) else { return false }
        keyWaiters.add(for: provider, resume)
        return true
    }

    /// The provider that may have published the token's key since its last refresh, if any.
    func provider(toRefreshFor token: String) -> IdentityProvider? {
        guard settings.access != .open, !settings.providers.isEmpty else { return nil }
        do throws(TokenError) {
            _ = try keys.access(in: token, at: loop.wallTime)
            return nil
        } catch {
            guard let name = error.issuerToRefresh else { return nil }
            return settings.providers.first { $0.issuer.name == name }
        }
    }

    /// Refuses a revocation that names an unknown identity provider. Only operators get this error,
    /// because it reveals the configured providers.
    func refusal(ofRevocation action: HTTPAction, by access: Access?) -> HTTPProblem? {
        guard case .service(let request) = action,
            request.service == RevocationEdge.service || request.service == BatchEdge.service,
            access.map({ $0.write.contains { $0.kind == "*" || $0.kind == Permission.node } })
                ?? (settings.access == .watch)
        else { return nil }
        return RevocationEdge.problem(with: request.message, issuers: keys.issuers)
    }
}

extension HTTPProblem {
    /// The 401 problem for a request without a valid token.
    static func unauthenticated(_ detail: String) -> HTTPProblem {
        HTTPProblem(HTTPStatus(401), "\(RequestError.unauthenticated.code)", detail)
    }
}
