/// Jobs with a name, and jobs with an absolute time.
///
/// A name has at most two unfinished jobs: one, and the successor that was sent while it ran. The
/// successor waits because they share a group, or else because of `JobDetails.predecessor`.
///
/// A successor without a group joins that of the running job. One that names a group goes to its
/// end, so the later jobs of that group also wait for the running job, including its retries.
///
/// Cancels and appends messages, and ends their delays.
extension Queue {
    /// Removes the waiting jobs with the message's name, and sends the message in their place.
    mutating func send(
        named new: NewMessage, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        let namesakes = index.jobs(named: new.jobKey)
        if let last = namesakes.last, !new.replaces { return .sent(last, isRepeated: true) }
        let replacesProvisional = !entry.replays(.irreplaceableProvisionalJobs)
        let waiting = namesakes.filter {
            !index.active.contains($0)
                || replacesProvisional && messages.read($0) { $0.isProvisional } == true
        }
        guard messages.count - waiting.count < new.limit else { return .full(messages.count) }
        let awaited = waiting.last.flatMap { messages.read($0) { $0.details.predecessor } } ?? nil
        for number in waiting { _ = cancelJob(number, &entry, &work) }
        entry.work += (1 + waiting.count) * Work.item
        var new = new
        var predecessor = namesakes.first(where: index.active.contains)
        if let running = predecessor,
            new.options.group.isEmpty || entry.replays(.inheritedGroups)
        {
            new.options.group = messages.read(running) { $0.details.options.group } ?? ""
            predecessor = nil
        }
        // The replaced job was waiting for a canceled one, which may still be running.
        if let awaited, holds.contains(awaited) { predecessor = awaited }
        let number = append(new, origin: nil, after: predecessor, &entry, &work)
        return waiting.last.map { .replaced(number, previous: $0) }
            ?? .sent(number, isRepeated: false)
    }

    /// Answers with the state of the earlier job, which may be running.
    mutating func cancelJobs(
        named name: String, _ entry: inout AppliedEntry, _ work: inout QueueWork
    ) -> QueueAnswer {
        var answer = QueueAnswer.notFound
        for number in index.jobs(named: name).reversed() {
            answer = cancelJob(number, &entry, &work)
        }
        return answer
    }

    /// Cluster time stands still without a leader, so a delay may outlast the job's absolute time.
    mutating func releaseJobs(through time: WallTime, _ entry: inout AppliedEntry) {
        for _ in 0..<entry.limits.queueWorkPerEntry {
            guard let due = index.firstWallTime, due.first <= time else { return }
            endDelay(due.second, entry)
            entry.work += Work.item
        }
    }

    mutating func endDelay(_ number: UInt64, _ entry: borrowing AppliedEntry) {
        let state = QueuedMessage.State.ready(entry)
        updateMessage(number) { message in
            message.state = state
            if message.at != nil { message.details.at = nil }
        }
    }
}
