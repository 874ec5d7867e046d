import SimCore

/// A simulated client, which has at most one request outstanding.
struct ClientState {
    var prng: Prng
    /// The index of the call that it waits for.
    var call: Int?
    var sent = 0
    /// Only the timer with this number is valid.
    var timer: UInt32 = 0
}

// Clients reach every host that is up: partitions separate only the hosts from each other.
extension HostRun {
    mutating func startClients() {
        for client in 0..<(simulation.clients?.count ?? 0) {
            clients.append(ClientState(prng: Stream.client(client).prng(environment.seed)))
            pause(client)
        }
    }

    mutating func onClientWake(_ event: Scheduled) {
        let client = Int(event.other)
        guard event.epoch == clients[client].timer else { return }
        if let call = clients[client].call {
            log?.returned(call, nil, .unknown, at: environment.now)
            pause(client)
        } else if environment.phase == .chaos {
            sendRequest(client)
        }
    }

    private mutating func sendRequest(_ client: Int) {
        let running = hosts.indices.filter { hosts[$0].isUp }
        guard let settings = simulation.clients, !running.isEmpty else { return pause(client) }
        let host = running[clients[client].prng.int(in: running.indices)]
        var prng = clients[client].prng.split()
        var twinPrng = prng
        let request = settings.request(&prng)
        if twins != nil, settings.request(&twinPrng) != request {
            return fail(
                BuiltInProperty.determinism,
                "The clients' requests depend on more than the generator that they are given.")
        }
        historyLength += 1
        let index = calls.count
        calls.append(
            ClientCall(
                client: client, number: clients[client].sent, host: host, request: request,
                invoked: historyLength))
        clients[client].call = index
        clients[client].sent += 1
        log?.invoked(client, host, request, at: environment.now)
        environment.push(
            .clientRequest, after: latency(client), host: host, payload: UInt32(index),
            epoch: environment.hosts[host].processEpoch)
        wake(client: client, after: settings.timeout)
    }

    mutating func onRequest(_ event: Scheduled) {
        let (host, call) = (Int(event.host), Int(event.payload))
        guard event.epoch == environment.hosts[host].processEpoch else { return }
        // As on a live host, IDs repeat across hosts and restarts.
        processes[host].requests.append(call)
        log?.requestArrived(call, at: environment.now)
        step(host, .request(RequestID(UInt64(processes[host].requests.count)), calls[call].request))
    }

    mutating func respond(_ host: Int, _ request: RequestID, _ response: M.Response) {
        let index = Int(clamping: request.rawValue) - 1
        guard processes[host].requests.indices.contains(index),
            let call = processes[host].requests[index].take()
        else { return }
        log?.responded(call, response, at: environment.now)
        environment.push(
            .clientMessage, after: latency(calls[call].client), payload: responses.put(response),
            epoch: UInt32(call))
    }

    mutating func onResponse(_ event: Scheduled) {
        let (call, response) = (Int(event.epoch), responses.take(event.payload))
        let client = calls[call].client
        guard let response, clients[client].call == call else { return }
        historyLength += 1
        calls[call].returned = historyLength
        calls[call].response = response
        if log != nil {
            let isIgnored = simulation.model?.isIgnored(response) ?? false
            let isUnknown = simulation.model?.isUnknown(response) ?? false
            log?.returned(
                call, RunLog.text(response), isIgnored ? .refused : isUnknown ? .unknown : .done,
                at: environment.now)
        }
        pause(client)
    }

    /// The clients of a crashed host soon give up. A response that is under way still arrives.
    mutating func disconnectClients(of host: Int) {
        for client in clients.indices {
            guard let call = clients[client].call, calls[call].host == host else { continue }
            wake(client: client, after: .milliseconds(10))
        }
    }

    private mutating func pause(_ client: Int) {
        clients[client].call = nil
        let longest = simulation.clients?.pause ?? .zero
        wake(
            client: client,
            after: clients[client].prng.interval(from: .microseconds(100), to: longest))
    }

    private mutating func wake(client: Int, after delay: Interval) {
        clients[client].timer += 1
        environment.push(.clientWake, after: delay, other: client, epoch: clients[client].timer)
    }

    private mutating func latency(_ client: Int) -> Interval {
        clients[client].prng.interval(from: .microseconds(100), to: .milliseconds(2))
    }
}
