/// Runs processes in an `Environment`.
///
/// A driver takes events with `Environment.nextEvent` and passes each to `process`, which handles
/// ticks, links, inboxes and faults, and calls the driver's methods for the rest.
package protocol Driver {
    var environment: Environment { get set }

    /// Starts the process of a host if `Environment.canStart` allows it; see `Environment.boot`.
    mutating func start(_ host: Int)
    /// The deadline of a host has passed.
    mutating func tick(_ host: Int)
    /// A host has learned that its link to a peer is open or closed. The two alternate.
    mutating func linkChanged(_ host: Int, peer: Int, isUp: Bool)
    /// Handles an event that the driver has scheduled.
    mutating func handle(_ event: Scheduled)
    /// Frees the payload of an event that is lost, because its host is down.
    mutating func discard(_ event: Scheduled)
    /// A process is about to die. Returns its writes in progress, as one list for each sequence of
    /// operations that is performed in order.
    mutating func willCrash(_ host: Int, _ loss: Loss) -> [[FileOperation]]
    /// A process has died: its disk has lost data, and its links are closed.
    mutating func didCrash(_ host: Int, _ loss: Loss)
    /// The planned fault with this index is due. Performs the actions that the environment ignores.
    mutating func willInject(_ planned: PlannedFault, _ number: Int)
    /// A cut, a clog, the reset of a link, a pause or the stall of a disk takes effect.
    mutating func didInject(_ action: FaultAction)
    /// The messages in flight from one host to another are lost.
    mutating func didClosePath(_ from: Int, _ to: Int)
}

extension Driver {
    package mutating func willInject(_ planned: PlannedFault, _ number: Int) {}
    package mutating func didInject(_ action: FaultAction) {}
    package mutating func didClosePath(_ from: Int, _ to: Int) {}

    // MARK: Events

    /// Processes an event that is due.
    package mutating func process(_ event: Scheduled) {
        if event.kind.isForHost { return arrive(event) }
        let host = Int(event.host)
        switch event.kind {
        case .wake:
            guard let waiting = environment.wake(host) else { return }
            dispatch(waiting)
            environment.scheduleWake(host)
        case .linkConnect: connectLink(host, Int(event.other))
        case .nemesis: onPlannedFault(event)
        case .restart: start(host)
        case .heal: environment.heal(event)
        case .endIsolation: environment.endIsolation(event)
        case .ambush:
            guard event.epoch == environment.hosts[host].processEpoch, environment.mayInject(host)
            else { return }
            crashMidStep(host)
        default: handle(event)
        }
    }

    /// Delivers an event to a host now.
    package mutating func arrive(_ kind: ScheduledKind, _ host: Int, payload: UInt32 = 0) {
        arrive(environment.event(kind, host, payload: payload))
    }

    /// Delivers an event that is due. The host handles it, queues it in its inbox, or drops it if
    /// it is down.
    package mutating func arrive(_ event: Scheduled) {
        switch environment.admit(event) {
        case .accepted: dispatch(event)
        case .queued: break
        case .lost: discard(event)
        }
    }

    private mutating func dispatch(_ event: Scheduled) {
        let host = Int(event.host)
        switch event.kind {
        case .tick: if environment.isTickDue(event) { tick(host) }
        case .peerUp where event.payload == environment.hosts[host].processEpoch:
            learnUp(host, Int(event.other), event.epoch)
        case .peerDown where event.payload == environment.hosts[host].processEpoch:
            learnDown(host, Int(event.other), event.epoch)
        case .peerUp, .peerDown: break
        default: handle(event)
        }
    }

    // MARK: Crashes

    /// Kills the process, whatever it is doing.
    package mutating func crash(_ host: Int, _ loss: Loss) {
        guard environment.hosts[host].status == .up else { return }
        let writes = willCrash(host, loss)
        for event in environment.kill(host, loss, during: writes) { discard(event) }
        for peer in environment.hosts.indices where peer != host {
            didClosePath(peer, host)
            // The kernel resets the connections of a dead process immediately. Peers detect a power
            // loss only after a while.
            let silence: Interval = loss.isPowerLoss ? .milliseconds(1_500) : .milliseconds(5)
            closeLink(
                host, peer, detectedWithin: environment.draw(link: host, peer, .zero, silence))
        }
        didCrash(host, loss)
    }

    /// Crashes a host and, unless it stays down, starts it again after its downtime.
    package mutating func crashAndRestart(_ host: Int, _ loss: Loss) {
        crash(host, loss)
        guard environment.hosts[host].status == .down,
            let downtime = environment.hosts[host].downtime
        else { return }
        if environment.hosts[host].isCore || environment.phase == .chaos
            || environment.hosts[host].faultStream.chance(1, in: 2)
        {
            environment.push(.restart, after: downtime, host: host)
        }
    }

    /// Performs the crash of the host's ambush.
    package mutating func crashMidStep(_ host: Int) {
        environment.statistics.count(.crashMidStep)
        crashAndRestart(host, environment.hosts[host].ambush?.loss ?? .nothing)
    }
}
