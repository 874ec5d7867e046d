// Presents the tokens of clients to the nodes. `ClientLink` draws them.
// Draws from the streams of `clientNetwork`, changes its links' tokens, and steps the node. May
// fail the run.
extension World {
    /// Notifies a node of a new connection and of the client's token.
    mutating func announceConnection(_ connection: ConnectionID, _ host: Int) {
        step(host, .connected(connection))
        let client = Int(connection.slot)
        guard options.load.tokens, client < clients.count else { return }
        let sender = clients[client]
        let rooms = clientNetwork.settings.rooms
        let (access, lasts) = clientNetwork.drawToken(client, host, in: &environment) {
            $0.drawFirstToken(of: sender, connection, rooms: rooms, $1)
        }
        deliver(host, .access(connection, access, lasts: lasts))
    }

    /// On connections that behave like HTTP connections, sends the token for the next request. A
    /// chat client sometimes replaces its token.
    mutating func presentToken(for request: ClientRequest, on connection: ConnectionID, _ host: Int)
    {
        let client = Int(connection.slot)
        guard clientNetwork.links[client].epoch == connection.generation else { return }
        if clientNetwork.links[client].hasTokenPerRequest {
            deliver(host, .access(connection, drawAccess(for: request, client, host), lasts: false))
        } else if clientNetwork.links[client].token != nil {
            let access = clientNetwork.drawToken(
                client, clientNetwork.links[client].host, in: &environment
            ) {
                $0.drawNextToken(oneIn: 16, $1)
            }
            if let access { deliver(host, .access(connection, access, lasts: true)) }
        }
    }

    /// Draws a token for one request. If the model knows what that needs, it allows little more.
    mutating func drawAccess(for request: ClientRequest, _ client: Int, _ host: Int) -> Access {
        let sender = clients[client]
        let user = sender.user
        if case .service(let message, _) = request, message.chatQuery?.subject.readsInbox == true {
            return clientNetwork.drawToken(client, host, in: &environment) {
                $0.drawInboxAccess(for: user, $1)
            }
        }
        var needs: PermissionModel.Needs?
        // What a backend sees and may do in rooms depends on all of its token.
        if case .service(let service) = sender, !service.usesChat {
            needs = lend(&nodes[host]) {
                PermissionModel.needs(of: request, by: "web/" + (user ?? ""), $0)
            }
        }
        let rooms = clientNetwork.settings.rooms
        return clientNetwork.drawToken(client, host, in: &environment) { link, conditions in
            // What a caller may do with an image depends on who owns it by the time the node decides.
            guard let needs, !needs.hasAlternatives else {
                return link.drawAccess(for: sender, rooms: rooms, conditions)
            }
            return link.drawAccess(for: request, needing: needs, of: sender, conditions)
        }
    }

    /// Sometimes repeats a client's request with another token, on a copy of the node.
    mutating func probeAccess(_ request: ClientRequest, of client: Int, _ host: Int) {
        guard options.load.tokens, environment.hosts[host].status == .up,
            clientNetwork[streamOf: client].chance(1, in: 12),
            nodes[host].base.configuration.access == .closed
        else { return }
        let clock = environment.hosts[host].clock
        let reading = max(clock.monotonic(at: now), environment.hosts[host].lastNow)
        var prng = clientNetwork[streamOf: client].split()
        do throws(Violation) {
            try AccessChecker.probe(
                request, nodes[host], at: reading, wall: clock.wall(at: now), &prng)
        } catch {
            fail(error)
        }
    }
}

extension ChatQuery.Subject {
    fileprivate var readsInbox: Bool {
        switch self {
        case .inbox, .badge: true
        default: false
        }
    }
}
