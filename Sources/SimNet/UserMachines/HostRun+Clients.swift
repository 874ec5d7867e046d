import SimEngine

/// A simulated client, which waits for at most one request.
struct ClientState {
    var prng: Prng
    /// The index of the call that it waits for.
    var call: Int?
    var sent = 0
    /// Only the timer with this number is valid.
    var timer: UInt32 = 0
    /// In half of the runs, all clients send their first requests to one host. Otherwise another host
    /// would usually complete what that one leaves unfinished in a crash, and hide its mistakes.
    let favorite: Int?
    /// Its remaining requests; nil if it draws them.
    var script: ArraySlice<ScriptedRequest>?
    /// The hosts that it has yet to hear from after the faults, in the order in which it asks them.
    var silentHosts: [Int] = []
    /// The number of its first request after the faults.
    var firstProbe = Int.max

    init(_ client: Int, _ scenario: HostScenario) {
        prng = Stream.client(client).prng(scenario.seed)
        var shared = Stream.presence.prng(scenario.seed)
        favorite = shared.chance(1, in: 2) ? shared.int(in: 0..<scenario.hosts) : nil
        script = scenario.requests?.filter { $0.client == client }[...]
    }
}

// Clients reach every host that is up: partitions separate only the hosts from each other.
extension HostRun {
    mutating func onClientWake(_ event: Scheduled) {
        let client = Int(event.other)
        guard event.epoch == clients[client].timer else { return }
        if let call = clients[client].call {
            log?.returned(call, nil, .unknown, at: environment.now)
            pause(client)
        } else if let request = clients[client].script?.popFirst() {
            clients[client].sent = request.number
            sendRequest(client, to: request.host - 1)
        } else if probeDeadline != nil {
            sendProbe(client)
        } else if environment.phase == .chaos {
            if let host = clients[client].favorite, hosts[host].isUp, clients[client].sent < 8 {
                return sendRequest(client, to: host)
            }
            let running = hosts.indices.filter { hosts[$0].isUp }
            guard !running.isEmpty else { return pause(client) }
            sendRequest(client, to: running[clients[client].prng.int(in: running.indices)])
        }
    }

    private mutating func sendRequest(_ client: Int, to host: Int) {
        let settings = simulation.clients[client]
        let number = clients[client].sent
        // Each request has a stream of its own, so that it stays the same when others are removed.
        var prng = Stream.calls(number &* 32 &+ client).prng(environment.seed)
        let latency = prng.interval(from: .microseconds(100), to: .milliseconds(2))
        var twinPrng = prng
        let request = settings.request(&prng, client, number)
        if twins != nil, settings.request(&twinPrng, client, number) != request {
            return fail(
                BuiltInProperty.determinism,
                "The clients' requests depend on more than the generator that they are given.")
        }
        historyLength += 1
        let index = calls.count
        calls.append(
            ClientCall(
                client: client, number: number, host: host, request: request,
                invoked: historyLength,
                sentAt: Interval(nanoseconds: environment.now), latency: latency))
        clients[client].call = index
        clients[client].sent += 1
        coverage.requests += 1
        log?.invoked(calls[index], at: environment.now)
        environment.push(
            .clientRequest, after: latency, host: host, payload: UInt32(index),
            epoch: environment.hosts[host].processEpoch)
        wake(client: client, after: settings.timeout)
    }

    mutating func onRequest(_ event: Scheduled) {
        let host = Int(event.host)
        let call = Int(event.payload)
        guard event.epoch == environment.hosts[host].processEpoch else { return }
        // As on a live host, IDs repeat across hosts and restarts.
        processes[host].requests.append(call)
        log?.requestArrived(call, at: environment.now)
        step(host, .request(RequestID(UInt64(processes[host].requests.count)), calls[call].request))
    }

    mutating func respond(_ host: Int, _ request: RequestID, _ response: M.Response) {
        let index = Int(clamping: request.rawValue) - 1
        guard processes[host].requests.indices.contains(index) else { return }
        let call = processes[host].requests[index]
        if let first = calls[call].emitted {
            guard first != response else { return }
            return fail(
                BuiltInProperty.effects,
                "\(hosts[host].id) answers request #\(request.rawValue) with "
                    + "\(RunLog.text(response)), after it has answered with \(RunLog.text(first)).")
        }
        calls[call].emitted = .some(response)
        log?.responded(call, response, at: environment.now)
        environment.push(.clientMessage, after: calls[call].latency, payload: UInt32(call))
    }

    /// A response after the timeout is part of the history too: a more patient client would use it.
    mutating func onResponse(_ event: Scheduled) {
        let call = Int(event.payload)
        let client = calls[call].client
        let host = calls[call].host
        guard let response = calls[call].emitted else { return }
        historyLength += 1
        calls[call].returned = historyLength
        calls[call].response = .some(response)
        if log != nil || probeDeadline != nil {
            let outcome = outcome(of: response)
            log?.returned(call, RunLog.text(response), outcome, at: environment.now)
            if calls[call].number >= clients[client].firstProbe {
                clients[client].silentHosts.removeAll { $0 == host }
                if outcome == .done { isServing = true }
            }
        }
        if let (bad, violation) = badResponse, bad == call {
            return fail(violation.checker, violation.message)
        }
        guard clients[client].call == call else { return }
        coverage.responses += 1
        pause(client)
    }

    private func outcome(of response: M.Response) -> Timeline.Operation.Outcome {
        let models = simulation.models
        if models.isEmpty || models.contains(where: { $0.isDefinite(.some(response)) }) {
            return .done
        }
        return models.allSatisfy { $0.isIgnored(response) } ? .refused : .unknown
    }

    /// The clients of a crashed host soon give up. A response that is under way still arrives.
    mutating func disconnectClients(of host: Int) {
        for client in clients.indices {
            guard let call = clients[client].call, calls[call].host == host else { continue }
            wake(client: client, after: .milliseconds(10))
        }
    }

    /// Ends the client's wait for a response, and schedules its next request.
    mutating func pause(_ client: Int) {
        clients[client].call = nil
        let now = Interval(nanoseconds: environment.now)
        if let script = clients[client].script {
            guard let next = script.first else { return clients[client].timer += 1 }
            return wake(client: client, after: max(next.at - now, .zero))
        }
        let longest = probeDeadline == nil ? simulation.clients[client].pause : Self.probePause
        let time = now + clients[client].prng.interval(from: .microseconds(100), to: longest)
        // Whole microseconds, so that a shrunk request is easy to read.
        wake(client: client, after: .microseconds(time.nanoseconds / 1_000) - now)
    }

    private mutating func wake(client: Int, after delay: Interval) {
        clients[client].timer += 1
        environment.push(.clientWake, after: delay, other: client, epoch: clients[client].timer)
    }

    // MARK: Probes

    private static var probePause: Interval { .milliseconds(100) }

    /// Without a property about responses, a machine need not answer, so each host is asked once.
    var retriesProbes: Bool { simulation.requiresResponses || !simulation.models.isEmpty }

    /// Why the probes have not shown yet that the hosts respond; nil if they have.
    var unresponsiveness: String? {
        for (client, state) in clients.enumerated() {
            guard let host = state.silentHosts.last else { continue }
            return "\(hosts[host].id) answers no request of client \(client) after the faults end."
        }
        return isServing ? nil : "every request is refused after the faults end."
    }

    /// Makes each client send a request, a probe, to each host. Scripted clients only finish their
    /// script.
    mutating func startProbes() {
        guard clients[0].script == nil else {
            probeDeadline = .max
            isServing = true
            return
        }
        let timeout = simulation.clients.reduce(.zero) { max($0, $1.timeout) }
        let threeRounds = (timeout + Self.probePause) * Int64(3 * hosts.count)
        // The clocks of the hosts are good for two and a half hours.
        let limit = min(max(simulation.settleLimit, threeRounds), .seconds(1_800))
        probeDeadline = environment.now + limit.nanoseconds
        isServing = !retriesProbes
        for client in clients.indices {
            clients[client].silentHosts = hosts.indices.map { ($0 + client) % hosts.count }
            clients[client].firstProbe = clients[client].sent
            pause(client)
        }
    }

    private mutating func sendProbe(_ client: Int) {
        var host = clients[client].sent % hosts.count
        if !clients[client].silentHosts.isEmpty {
            host = clients[client].silentHosts.removeFirst()
            if retriesProbes { clients[client].silentHosts.append(host) }
        } else if isServing {
            return
        }
        coverage.probes += 1
        sendRequest(client, to: host)
    }
}
