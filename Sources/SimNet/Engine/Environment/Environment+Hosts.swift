// The life cycle of a host: it starts, takes steps, is busy or paused, and goes down.
extension Environment {
    // MARK: Start

    /// Schedules the first start of a host.
    package mutating func scheduleStart(_ host: Int) {
        if hosts[host].clock.drift != 0 { statistics.count(.clockDrift) }
        let delay = hosts[host].tickStream.interval(from: .zero, to: .milliseconds(300))
        push(.restart, after: delay, host: host)
    }

    package func canStart(_ host: Int) -> Bool {
        hosts[host].status == .down && !hosts[host].staysDown
    }

    /// Crashes a starting host during the file operations of its recovery, if a fault is waiting
    /// for that. Returns true if it did; the host then starts again later.
    package mutating func stumble(_ host: Int, during operations: [FileOperation]) -> Bool {
        guard let stumble = hosts[host].stumble else { return false }
        hosts[host].stumble = nil
        guard phase == .chaos else { return false }
        statistics.count(.crash)
        interruptStart(host, during: operations, stumble.loss, downtime: stumble.downtime)
        return true
    }

    /// Crashes a starting host during these file operations, and starts it again later.
    package mutating func interruptStart(
        _ host: Int, during operations: [FileOperation], _ loss: Loss, downtime: Interval
    ) {
        applyPartialWrites([operations], host, .nothing)
        loseUnsynced(host, loss)
        push(.restart, after: downtime, host: host)
    }

    /// Marks a host as running and begins to open its links; returns the reading of its clock.
    package mutating func boot(_ host: Int) -> Instant {
        hosts[host].status = .up
        hosts[host].processEpoch &+= 1
        hosts[host].busyUntil = 0
        hosts[host].scheduledTick = .distantFuture
        hosts[host].ambush = nil
        hosts[host].lastNow = reading(host)
        for peer in hosts.indices where peer != host {
            let delay = draw(link: host, peer, .microseconds(100), .milliseconds(50))
            scheduleConnect(host, peer, after: delay)
        }
        return hosts[host].lastNow
    }

    // MARK: Steps

    /// Counts a step, which keeps a slow host busy; returns the reading of the host's clock.
    package mutating func beginStep(_ host: Int) -> Instant {
        let reading = reading(host)
        hosts[host].lastNow = reading
        statistics.events += 1
        if hosts[host].stepCost > 0 { hosts[host].busyUntil = now + hosts[host].stepCost }
        return reading
    }

    private func reading(_ host: Int) -> Instant {
        max(hosts[host].clock.monotonic(at: now), hosts[host].lastNow)
    }

    /// Schedules a tick for the node's deadline, unless an early enough one is already scheduled.
    package mutating func scheduleTick(_ host: Int) {
        guard let deadline = hosts[host].deadline, deadline < hosts[host].scheduledTick else {
            return
        }
        hosts[host].scheduledTick = deadline
        hosts[host].tickEpoch &+= 1
        var time = now
        if deadline > hosts[host].lastNow {
            let lateness = hosts[host].tickStream.below(
                UInt64(options.tickLateness.nanoseconds) + 1)
            // A deadline that is hours away converts to the largest time.
            time = min(max(now, hosts[host].clock.world(of: deadline)), .max / 2) + Int64(lateness)
        } else if hosts[host].tickStream.next() & 1 == 0 {
            time += Int64(hosts[host].tickStream.below(20_000))
        }
        push(.tick, at: time, host: host, epoch: hosts[host].tickEpoch)
    }

    /// True if a tick is current and the host's deadline has passed. A tick that comes too early is
    /// scheduled again.
    mutating func isTickDue(_ event: Scheduled) -> Bool {
        let host = Int(event.host)
        guard event.epoch == hosts[host].tickEpoch else { return false }
        hosts[host].scheduledTick = .distantFuture
        if let deadline = hosts[host].deadline, deadline <= reading(host) { return true }
        scheduleTick(host)
        return false
    }

    /// Decides whether the ambush crashes a host in the middle of a step that is of its kind and
    /// has `count` effects. If so, the driver performs the surviving ones and calls `crashMidStep`.
    /// If not, the crash may follow soon, while the step's writes and messages are in flight.
    package mutating func triggerAmbush(_ host: Int, effects count: Int) -> SurvivingEffects? {
        guard let ambush = hosts[host].ambush else { return nil }
        guard ambush.remaining == 0 else {
            hosts[host].ambush?.remaining -= 1
            return nil
        }
        guard ambush.last == .drawn else {
            return SurvivingEffects(which: ambush.last, count: count)
        }
        if hosts[host].faultStream.chance(1, in: 2) {
            switch hosts[host].faultStream.int(in: 0..<4) {
            case 0: return SurvivingEffects(which: .said, count: count)
            case 1: return SurvivingEffects(which: .wrote, count: count)
            default:
                let performed = hosts[host].faultStream.int(in: 0..<count + 1)
                return SurvivingEffects(which: .all, count: performed)
            }
        }
        let soon = options.diskLatency + options.diskJitter + options.latency
        let delay = hosts[host].faultStream.interval(from: .zero, to: soon)
        // `.max` keeps it from matching again. The ambush stays, because the crash needs its loss.
        hosts[host].ambush?.remaining = .max
        push(.ambush, after: delay, host: host, epoch: hosts[host].processEpoch)
        return nil
    }

    // MARK: Inbox

    enum Admission {
        /// The host handles the event now.
        case accepted
        /// The event waits in the inbox.
        case queued
        /// The host is down.
        case lost
    }

    /// Decides what becomes of an event that has reached its host.
    mutating func admit(_ event: Scheduled) -> Admission {
        let host = Int(event.host)
        guard hosts[host].status == .up else { return .lost }
        guard hosts[host].busyUntil > now || hosts[host].inboxHandled < hosts[host].inbox.count
        else { return .accepted }
        hosts[host].inbox.append(event)
        scheduleWake(host)
        return .queued
    }

    /// Takes the next event from the inbox, unless the host is still busy.
    mutating func wake(_ host: Int) -> Scheduled? {
        hosts[host].isWakeScheduled = false
        guard hosts[host].status == .up else { return nil }
        guard hosts[host].inboxHandled < hosts[host].inbox.count else { return nil }
        guard hosts[host].busyUntil <= now else {
            scheduleWake(host)
            return nil
        }
        let event = hosts[host].inbox[hosts[host].inboxHandled]
        hosts[host].inboxHandled += 1
        if hosts[host].inboxHandled == hosts[host].inbox.count {
            hosts[host].inbox.removeAll(keepingCapacity: true)
            hosts[host].inboxHandled = 0
        }
        return event
    }

    /// Schedules the handling of the next event in the inbox, if there is one.
    mutating func scheduleWake(_ host: Int) {
        guard !hosts[host].isWakeScheduled, hosts[host].inboxHandled < hosts[host].inbox.count
        else { return }
        hosts[host].isWakeScheduled = true
        push(.wake, at: max(now, hosts[host].busyUntil), host: host)
    }

    /// An event that is due now, in the host's current epoch.
    func event(_ kind: ScheduledKind, _ host: Int, payload: UInt32) -> Scheduled {
        Scheduled(
            time: now, kind: kind, host: UInt8(host), payload: payload,
            epoch: hosts[host].processEpoch)
    }

    // MARK: Disks

    /// How long a write with its sync takes now.
    package mutating func diskDelay(_ host: Int) -> Int64 {
        let delay = hosts[host].writeStream.interval(
            from: options.diskLatency, to: options.diskLatency + options.diskJitter)
        return max(delay.nanoseconds * hosts[host].diskFactor, hosts[host].diskStalledUntil - now)
    }

    /// True if the write that an event completes is done. It is not if its process has died, or if
    /// the disk is stalled; in that case the event comes again.
    package mutating func isWriteDue(_ event: Scheduled) -> Bool {
        let host = Int(event.host)
        guard event.epoch == hosts[host].processEpoch, hosts[host].status == .up else {
            return false
        }
        guard hosts[host].diskStalledUntil > now else { return true }
        var later = event
        later.time = hosts[host].diskStalledUntil
        schedule.push(later)
        return false
    }

    // MARK: Crashes

    /// Marks a host as down, and applies the crash to its disk. Each lane holds writes that were in
    /// progress, in order. Returns the events that were waiting in the inbox.
    mutating func kill(_ host: Int, _ loss: Loss, during lanes: [[FileOperation]]) -> [Scheduled] {
        hosts[host].status = .down
        hosts[host].processEpoch &+= 1
        let waiting = Array(hosts[host].inbox[hosts[host].inboxHandled...])
        hosts[host].inbox.removeAll(keepingCapacity: true)
        hosts[host].inboxHandled = 0
        applyPartialWrites(lanes, host, loss)
        loseUnsynced(host, loss)
        network.forget(host)
        return waiting
    }

    /// Performs some of the file operations that were in progress when the process died.
    private mutating func applyPartialWrites(_ lanes: [[FileOperation]], _ host: Int, _ loss: Loss)
    {
        var prng = hosts[host].faultStream
        for operations in lanes where !operations.isEmpty {
            switch loss {
            case .nothing, .power:
                let count = prng.int(in: 0..<operations.count + 1)
                for operation in operations.prefix(count) { hosts[host].disk.perform(operation) }
                if count < operations.count {
                    hosts[host].disk.performPartially(operations[count], from: &prng)
                }
            case .torn: tear(host, operations)
            case .unsynced: break
            }
        }
        hosts[host].faultStream = prng
    }

    /// Performs the operations before the first append or write, and half of that.
    private mutating func tear(_ host: Int, _ operations: [FileOperation]) {
        for operation in operations {
            guard let bytes = operation.written?.bytes else {
                hosts[host].disk.perform(operation)
                continue
            }
            statistics.count(.writeTorn)
            hosts[host].disk.perform(operation.writing(Array(bytes.prefix(bytes.count / 2))))
            return
        }
    }

    /// Applies a crash to the data that was not durable.
    private mutating func loseUnsynced(_ host: Int, _ loss: Loss) {
        guard loss.isPowerLoss || !options.keepsPageCache else { return }
        if loss.isPowerLoss { hosts[host].powerLosses += 1 }
        var prng = hosts[host].faultStream
        for fault in hosts[host].disk.crash(loss, excluding: options.ablation, from: &prng) {
            statistics.count(fault)
        }
        hosts[host].faultStream = prng
    }
}
