// The condition, the severity and the words of each finding.
extension Vitals {
    /// How long a refusal stays a finding.
    static let refusalLife = Interval.seconds(300)

    func findings(_ trends: Trends, at now: Instant) -> [Finding] {
        [
            memberFindings(trends), spaceFindings, hostFindings(trends, at: now), blockFindings,
            imageDiskFindings, imageFindings, jobFindings,
        ].flatMap(\.self)
    }

    private func memberFindings(_ trends: Trends) -> [Finding] {
        var found: [Finding] = []
        if let obstacle {
            found.append(.init(.notReady, node, .warning, "\(node) is not ready", remedy: obstacle))
        }
        found += unreachable.map {
            Finding(
                .memberUnreachable, $0, .warning, "\(node) cannot reach \($0)",
                remedy:
                    "If \($0) is running, \(node)'s log gives the reason after 'link down': a different "
                    + "CLUSTER_KEY, a wrong address in PEERS, or a firewall that blocks port 7000.")
        }
        found += duplicates.map { member, hosts in
            Finding(
                .memberDuplicated, member, .critical,
                "\(member) runs twice, on \(hosts.sorted().joined(separator: " and "))",
                remedy: "Shut the copy down for good, and do not restart either one before that.")
        }
        found += newcomers.map {
            Finding(
                .memberJoining, $0, .warning, "\($0) asks to join", remedy: "", run: $0.joinCommand)
        }
        found += retiring.map {
            Finding(
                .memberRetiring, $0, .warning,
                "\($0) is being removed, and data may still depend on it",
                remedy: "Keep its disk until this succeeds: ", run: "parley cluster remove \($0)")
        }
        if voters.count == 1 {
            found.append(
                Finding(
                    .singleMember, "", .notice, "the cluster has one member",
                    remedy: "Its disk is the only copy: add two more nodes."))
        }
        if let deviantAccess {
            found.append(
                Finding(
                    .accessDiffers, node, .warning,
                    "the cluster is closed, but \(node) has ACCESS=\(deviantAccess) and requires no token",
                    remedy:
                        "Set ACCESS=closed there. To reopen the cluster instead, set ACCESS=open on all members."
                ))
        }
        if trends.electionCount > 4 {
            found.append(
                Finding(
                    .leaderChanges, node, .warning,
                    "\(node) saw \(trends.electionCount) elections in 15 minutes",
                    remedy:
                        "Check the nodes' CPUs, disks and links. On a slow network, raise RAFT_ELECTION_MS on all nodes."
                ))
        }
        return found
    }

    private var spaceFindings: [Finding] {
        var found = pools.filter(\.isNearlyExhausted).map(finding(about:))
        let state = pools.first { $0.name == "state" }
        if fullAt != nil {
            let isMemory = state.map { $0.used >= Reserve.start(limit: $0.limit) } == true
            found.append(
                Finding(
                    .clusterFull, "", .critical,
                    "the cluster is full: \(node) refuses even small writes of every caller",
                    remedy: Self.poolRemedies[isMemory ? "state" : "disk"] ?? ""))
        }
        if let state, state.used > Reserve.meteringStart(limit: state.limit),
            !state.isNearlyExhausted
        {
            found.append(
                Finding(
                    .stateLarge, "", .warning,
                    "the state uses \(state.used >> 20) MB of the \(state.limit >> 20) MB that \(node) allows",
                    remedy:
                        "Writes are refused at the limit: delete data, or raise STATE_LIMIT on all nodes."
                ))
        }
        if isDiskFull {
            found.append(
                Finding(
                    .diskFull, node, .warning, "the disk of \(node) is full",
                    remedy:
                        "Free space on the disk of DATA_DIR, enlarge it, or delete data through Parley."
                ))
        }
        // Losing a copy is what its writer has asked for.
        for (limit, total, age, queue) in refusals
        where age < Self.refusalLife && limit != .eviction {
            let refused = queue.map { "a worker of queue \($0)" } ?? "a request"
            found.append(
                Finding(
                    .requestsRefused, limit.rawValue, .notice,
                    "\(node) refused \(refused) \(age.milliseconds / 1_000) s ago for the limit "
                        + "\(limit.rawValue) (\(total) since its start)",
                    remedy: "\(limit.info.cause). \(limit.info.remedy)"))
        }
        return found
    }

    private func finding(about pool: PoolUsage) -> Finding {
        // Revoking the cluster's own issuer would lock out all operators.
        let blockable = pool.caller == "parley" ? nil : pool.caller
        let percent = pool.used >= pool.limit ? 100 : pool.used * 100 / pool.limit
        return Finding(
            .poolNearlyExhausted, pool.name, .warning,
            "the pool \(pool.name) is \(percent) % full at \(node)"
                + (pool.caller.map { "; \($0) holds the most" } ?? ""),
            remedy: (Self.poolRemedies[pool.name] ?? "")
                + (blockable == nil ? "" : " To block that caller, run: "),
            run: blockable.map {
                "parley access revoke \($0.contains("/") ? "" : "--issuer ")\($0.shellQuoted)"
            })
    }

    private static let poolRemedies = [
        "state": "Delete data, or raise STATE_LIMIT on all nodes.",
        "disk":
            "The log and the next snapshot need space too. Free space on the disk of DATA_DIR, "
            + "enlarge it, or delete data or images. Writes resume by themselves.",
        "idempotency_keys": "Keys expire after ten minutes. The current libraries need only a few.",
        "waiting_requests": "Reduce the number of waiting requests, or spread them over the nodes.",
        "client_memory": "Find the clients that do not read, or raise CLIENT_MEMORY.",
        "connections": "Set CALLER_CONNECTIONS, or raise ulimit -n.",
        "image_quota": "Delete images or unfinished uploads, or raise IMAGE_QUOTA on all nodes.",
        "rooms": "Delete rooms, or raise ROOM_LIMIT on all nodes.",
    ]

    private func hostFindings(_ trends: Trends, at now: Instant) -> [Finding] {
        var found: [Finding] = []
        if case let time = trends.syncTime(self), time > .milliseconds(20) {
            found.append(
                Finding(
                    .diskSlow, node, time > .milliseconds(250) ? .warning : .notice,
                    "\(node)'s disk takes \(time.milliseconds) ms per write",
                    remedy: "Every write waits for the second-fastest disk. Use a local SSD."))
        }
        if let last = trends.lastRefusedConnection, now - last < Trends.memory {
            found.append(
                Finding(
                    .clientsRefused, node, .warning, "\(node) has refused clients",
                    remedy: "The limit on open files is too low: raise ulimit -n."))
        }
        if let (expiry, isPast) = certificate {
            found.append(
                Finding(
                    .certificateExpiring, node, isPast ? .critical : .warning,
                    "the certificate of \(node) \(expiry)", remedy: Finding.renewal))
        }
        if isRedisUnreachable {
            found.append(
                Finding(
                    .redisUnreachable, node, .warning, "\(node) cannot copy the queues to Redis",
                    remedy:
                        "Its log says why. Queues are unaffected, and the copy is rebuilt when Redis returns."
                ))
        }
        return found
    }

    private var blockFindings: [Finding] {
        var found: [Finding] = []
        if blocks.unrecoverable > 0 {
            // A stalled node cannot give a block up.
            let mayGiveUp = stalledEntry == nil
            found.append(
                Finding(
                    .unrecoverableBlocks, node, .critical,
                    "unrecoverable blocks at \(node): \(blocks.unrecoverable)",
                    remedy: "No member has a good copy."
                        + (mayGiveUp ? " Restore a backup, or accept the loss: " : ""),
                    run: mayGiveUp ? "parley blocks give-up --accept-loss" : nil))
        }
        if case let count = blocks.damaged - blocks.unrecoverable, count > 0 {
            found.append(
                Finding(
                    .damagedBlocks, node, .warning, "damaged blocks at \(node): \(count)",
                    remedy:
                        "It repairs them once it reaches a member with a copy. Check its disk, and run: ",
                    run: "parley blocks verify"))
        }
        if let stalledEntry {
            found.append(
                Finding(
                    .entryStalled, node, .critical,
                    "\(node) cannot apply entry \(stalledEntry.rawValue), which needs a damaged block",
                    remedy:
                        "It catches up from any member that has applied the entry. If none has, make a new cluster with parley restore "
                        + "--accept-loss. docs/Troubleshooting.md has the commands, under 'An entry cannot be applied'."
                ))
        }
        return found
    }

    private var imageFindings: [Finding] {
        var found = imageDirectoryFindings
        if images.unrecoverable > 0 {
            found.append(
                Finding(
                    .unrecoverableImages, node, .critical,
                    "unrecoverable images at \(node): \(images.unrecoverable)",
                    remedy: "No member has a good copy. If you have no other, accept the loss: ",
                    run: "parley blocks give-up --accept-image-loss"))
        }
        if case let count = images.unavailable - images.unrecoverable, count > 0 {
            let absent = unreachable.map(\.description).joined(separator: ", ")
            found.append(
                Finding(
                    .unavailableImages, node, .critical, "unavailable images at \(node): \(count)",
                    remedy: "No connected member has sent a good copy. Start or upgrade "
                        + "\(absent.isEmpty ? "all members" : absent)."))
        }
        if case let count = images.damaged - images.unavailable, count > 0 {
            found.append(
                Finding(
                    .damagedImages, node, .warning, "damaged images at \(node): \(count)",
                    remedy: "It asks the other members for copies. Check its disk, and run: ",
                    run: "parley blocks verify"))
        }
        // An upload needs only a majority, so under load one member often lacks the newest images.
        if case let count = missingImages - images.damaged, count > 0 {
            found.append(
                Finding(
                    .missingImages, node, .notice, "images missing at \(node): \(count)",
                    remedy:
                        "It asks its peers for them while it runs. Do not replace another disk until it has them."
                ))
        }
        return found
    }

    private var jobFindings: [Finding] {
        var found = skippingSources.map { key, reason, skipped in
            let queue = key.first.text
            let source = key.second.text
            return Finding(
                .sourceSkipping, "\(queue)/\(source)", .warning,
                "the source \(source) of queue \(queue) skips events (\(skipped) so far)",
                remedy: Self.sourceRemedies[reason] ?? "")
        }
        if deadLetters > 0 {
            found.append(
                Finding(
                    .deadLetters, "", .warning, "workers gave up on \(deadLetters) jobs",
                    remedy: "Read their errors, and then retry or purge them."))
        }
        return found
    }

    private static let sourceRemedies = [
        "suspended": "Its creator is revoked. Define it again with another token, or delete it.",
        "cluster_full": "The cluster is nearly full. Start workers, or delete data.",
        "burst":
            "A burst exceeded the source's limit or the free memory. Add workers, or raise that limit or STATE_LIMIT.",
        "queue_full":
            "Its queue has reached the source's limit. Start workers, retry or purge the dead letters, or raise that limit.",
    ]
}
