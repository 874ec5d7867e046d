/// Records what the drawn clients of a run do, as orders for raw clients with the same numbers.
struct Transcript: Sendable {
    struct Client: Sendable {
        var notation: RequestNotation
        var hasConnected = false
        /// The last request of the client's current operation.
        var attempt: ClientRequest?
    }

    var clients: [Client]
    /// The orders that have not been taken yet.
    var orders: [PlannedFault] = []
}

extension World {
    /// Records one step of a client, whose effects have been performed.
    mutating func transcribe(_ client: Int, _ event: ClientEvent, _ effects: [ClientEffect]) {
        guard client >= options.load.scripted, var state = transcript?.clients[client] else {
            return
        }
        // The checkers of images rely on every upload having the right bytes at each offset, which
        // would not hold for a subset of its pieces.
        guard !imageClients.contains(client) else { return }
        var orders: [ClientOrder] = []
        if case .message(let message) = event { state.notation.received(message) }
        for effect in effects {
            switch effect {
            case .connect:
                if !exchange(&state.hasConnected, with: true) { orders += settings(of: client) }
                // This is the host that it has reached, which may not be the one that it dialed.
                orders.append(.go(clientNetwork.links[client].host))
            case .disconnect: orders.append(.raw(.disconnect))
            case .pauseReading(let pauses): orders.append(.raw(.pauseReading(pauses)))
            case .record(.invoked): state.attempt = nil
            case .record: break
            case .request(let request) where request == state.attempt: orders.append(.raw(.retry))
            case .request(let request):
                orders.append(.raw(.send(Self.text(of: request, state.notation))))
                state.notation.sent(request)
                state.attempt = if case .service = request { request } else { nil }
            }
        }
        let at = Interval(nanoseconds: now)
        transcript?.clients[client] = state
        transcript?.orders += orders.map { PlannedFault(at: at, .order(client: client, $0)) }
    }

    private func settings(of client: Int) -> [ClientOrder] {
        let user = options.load.tokens ? clients[client].user : nil
        return (user.map { [.raw(.user($0))] } ?? [])
            + (clients[client].speaksHTTP ? [.raw(.http)] : [])
    }

    /// A binary request is followed by its description, for the reader.
    private static func text(of request: ClientRequest, _ notation: RequestNotation) -> String {
        let text = notation.text(of: request)
        guard text.split(separator: " ").dropLast().last == "bytes" else { return text }
        let plain: ClientRequest =
            if case .service(let message, _) = request { .service(message, request: nil) } else {
                request
            }
        let described = "\(text) (\(RequestNotation.asWords(Trace.readable(Trace.text(plain)))))"
        return notation.request(from: described) == request ? described : text
    }
}

extension Scenario {
    /// Runs the scenario, and reports what its drawn clients do as orders. Each is reported at once,
    /// because the run may trap.
    package func transcribe(codecs: ByteCodecs?, _ report: (PlannedFault) -> Void) {
        var world = world(codecs: codecs)
        let client = Transcript.Client(notation: RequestNotation(RequestNotation.Codec(codecs)))
        world.transcript = Transcript(clients: world.clients.map { _ in client })
        // The clients of a stalled run retry for minutes.
        let end = options.duration + .seconds(10)
        while world.now < end.nanoseconds, world.advance() {
            world.transcript?.orders.forEach(report)
            world.transcript?.orders.removeAll()
        }
    }

    /// The scenario in which raw clients follow these orders, instead of the drawn clients.
    package func replacingDrawnClients(by orders: [PlannedFault]) -> Scenario {
        var scenario = self
        scenario.options.load.only = []
        scenario.options.load.operations = .max
        scenario.plan.faults += orders
        scenario.plan.sortByTime()
        // The number of clients affects the IDs of connections.
        scenario.options.load.scripted = max(world().clients.count, scenario.plan.requiredClients)
        if let last = orders.last, last.at >= duration {
            let extra = Interval.seconds((last.at - duration).milliseconds / 1_000 + 2)
            scenario.duration = duration + extra
            scenario.settling = settling + extra
        }
        return scenario
    }
}
