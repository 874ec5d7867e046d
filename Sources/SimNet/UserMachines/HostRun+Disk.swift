import SimEngine

// Performs `disk` effects, one at a time for each host, and lets them fail.
extension HostRun {
    /// Fails the run unless a real disk would perform the operations.
    mutating func accept(_ operations: [FileOperation], _ host: Int) -> Bool {
        for operation in operations {
            guard let problem = processes[host].files.apply(operation) else { continue }
            fail(
                BuiltInProperty.effects,
                "\(hosts[host].id) cannot perform \(RunLog.text(operation)): \(problem)")
            return false
        }
        log?.submitted(operations, host)
        return true
    }

    mutating func submit(_ write: Write, _ host: Int) {
        processes[host].writes.append(write)
        let number = processes[host].completed + UInt64(processes[host].writes.count)
        log?.timeline.write(
            host, token: number, RunLog.text(write.operations), at: environment.now)
        if processes[host].writes.count == processes[host].performed + 1 { scheduleWrite(host) }
    }

    private mutating func scheduleWrite(_ host: Int) {
        let time = environment.now + environment.diskDelay(host)
        environment.push(
            .logWritten, at: time, host: host, epoch: environment.hosts[host].processEpoch)
    }

    mutating func performWrite(_ host: Int) {
        let operations = processes[host].writes[processes[host].performed].operations
        if let fault = diskFaults[host], environment.mayInject(host),
            failWrite(operations, host, fault)
        {
            return
        }
        for operation in operations { environment.hosts[host].disk.perform(operation) }
        processes[host].performed += 1
        if processes[host].performed < processes[host].writes.count { scheduleWrite(host) }
        arrive(.persisted, host)
    }

    mutating func completeWrite(_ host: Int) {
        let write = processes[host].writes.removeFirst()
        processes[host].performed -= 1
        processes[host].completed += 1
        log?.timeline.written(host, token: processes[host].completed, at: environment.now)
        step(host, .diskDone(token: write.token))
    }

    // MARK: Faults

    mutating func willInject(_ planned: PlannedFault, _ number: Int) {
        switch planned.action {
        case .failSync(let host, _), .fillDisk(let host, _): diskFaults[host] = planned
        default: break
        }
    }

    /// Performs the operations up to one that fails, and stops the host, as a live host does. Returns
    /// false if the fault affects none of them.
    private mutating func failWrite(
        _ operations: [FileOperation], _ host: Int, _ fault: PlannedFault
    )
        -> Bool
    {
        let isFull: Bool
        let downtime: Interval?
        switch fault.action {
        case .fillDisk(_, let time):
            isFull = true
            downtime = time
        case .failSync(_, let time):
            isFull = false
            downtime = time
        default: return false
        }
        let affected = operations.indices.filter {
            switch operations[$0] {
            case .create, .append, .write, .overwrite: true
            default: !isFull
            }
        }
        guard !affected.isEmpty else { return false }
        var prng = Stream.plannedFault(fault.salt).prng(environment.seed)
        let failed = affected[prng.int(in: affected.indices)]
        for operation in operations[..<failed] { environment.hosts[host].disk.perform(operation) }
        environment.hosts[host].disk.performPartially(operations[failed], from: &prng)
        // After an error, the kernel may drop what it could not write.
        if !isFull { _ = environment.hosts[host].disk.crash(.power, from: &prng) }
        environment.statistics.count(isFull ? .diskFull : .syncFailed)
        log?.note(
            "\(NodeID(index: host)) cannot \(RunLog.text(operations[failed])): "
                + (isFull ? "the disk is full" : "input/output error"), at: environment.now)
        diskFaults[host] = nil
        processes[host] = Process()
        environment.hosts[host].downtime = downtime
        crashAndRestart(host, .nothing)
        return true
    }
}
