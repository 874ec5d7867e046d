import LiveLoop
import Protocols

/// Log lines for the node's operator.
/// Changes `logLimiter`, `hasWarnedOfMissingKey` and `refusals.blockedQueues`. Some notes also
/// update the peers' addresses or the access mode, or close `links`.
extension LiveNode {
    /// Warns at startup if the limit on open files is low.
    func warnIfFewDescriptors(_ descriptorLimit: DescriptorLimit) {
        guard descriptorLimit.descriptors < DescriptorLimit.recommended else { return }
        log.warning(
            "few files may be open: raise it with ulimit -n, or LimitNOFILE of systemd",
            [
                "allowed": .int(descriptorLimit.descriptors),
                "chat_clients": .int(descriptorLimit.maximum(.webSocket)),
            ])
    }

    /// Warns once that image uploads in frames are unencrypted.
    func warnOfUnencryptedFrames() {
        guard !hasWarnedOfMissingKey else { return }
        hasWarnedOfMissingKey = true
        log.warning("no ENCRYPTION_KEY: clients' images are sent unencrypted")
    }

    func write(_ note: Note) {
        switch note {
        case .waitingForMembers, .bootstrapped, .roleChanged, .peerRefused, .peerFaulty,
            .contradicted, .membersChanged, .asksToJoin, .clusterVersion, .retiring:
            writeClusterNote(note)
        case .awaitingSnapshot, .entryStalled, .fetchingBlocks, .blocksFetched,
            .entriesLost, .snapshotTaken, .snapshotInstalled, .repaired, .diskStalled,
            .diskRecovered, .blockDamaged, .blockUnrecoverable, .blockRepaired, .fileDamaged,
            .filesRepaired:
            writeStorageNote(note)
        case .imageDamaged, .imageFilesMissing, .imageRepaired, .imageUnrecoverable:
            writeImageNote(note)
        case .founding(let obstacle):
            let why = text(of: obstacle)
            guard logLimiter.admit(why, loop.now) != nil else { break }
            log.warning("not serving", ["why": .text(why)])
        case .secondCluster(let peer):
            log.error("not serving", ["why": .text(text(of: NotReady.secondCluster([peer])))])
        case .outdatedCopy:
            log.error("not serving", ["why": .text(text(of: NotReady.outdatedCopy))])
            links.close()
        case .accessChanged(let mode): onAccessChanged(to: mode)
        case .workerBlocked(let queue, let limit): reportBlockedWorker(of: queue, limit)
        case .slowClientDropped(let connection, let bytes):
            log.warning(
                "slow client dropped with 1013",
                [
                    "connection": "\(connection.slot).\(connection.generation)",
                    "backlog": .int(bytes),
                ])
        case .accessRefused(let connection, let caller, let needs, let isRefused):
            logRefusal(
                by: caller, from: clients.address(of: connection), needs: needs,
                isRefused: isRefused)
        case .administered(let connection, let caller, let what):
            log.info(
                "administrative change",
                [
                    "by": .text(caller ?? "no token"),
                    "from": .text(clients.address(of: connection)),
                    "what": .text(what),
                ])
        case .roomsTakenOver(let member, let count):
            log.info(
                "rooms taken over: their node is gone",
                ["from": "\(member)", "rooms": .int(count)])
        case .clusterAway, .clusterMisnamed, .clusterBack: writeFederationNote(note)
        case .deletionDecided(let room, let isCommitted, let without):
            log.info(
                isCommitted ? "room deleted" : "room not deleted: a vote against it",
                [
                    "room_id": "\(room)",
                    "without": .text(without.map(\.text).joined(separator: ",")),
                ])
        case .coordinatorPicked(let member):
            if member == settings.node {
                log.info("no higher nodes -> becoming coordinator")
                log.info("starting heartbeat task")
            } else {
                log.info("Coordinator announced: \(member.number)")
            }
        }
    }

    private func reportBlockedWorker(of queue: String, _ limit: Limit) {
        refusals.blockedQueues[limit] = queue
        logRateLimited(
            .warning, "a worker waits for room",
            [
                "queue": .text(queue), "limit": .text(limit.rawValue),
                "remedy": .text(limit.info.remedy),
            ],
            count: "refused")
    }

    private func writeFederationNote(_ note: Note) {
        switch note {
        case .clusterAway(let name):
            log.warning(
                "another cluster does not answer: its users are removed from this cluster's rooms",
                ["cluster": .text(name.text)])
        case .clusterMisnamed(let name, let other):
            // The node retries every second until the name is corrected, so rate-limit this line.
            guard logLimiter.admit("misnamed \(name)", loop.now) != nil else { break }
            log.warning(
                "another cluster has an unexpected name: correct FEDERATION_PEERS here or FEDERATION_ID there",
                ["expected": .text(name.text), "answers": .text(other.text)])
        case .clusterBack(let name):
            log.info("another cluster answers again", ["cluster": .text(name.text)])
        default: preconditionFailure("\(note) is not about federation")
        }
    }

    private func writeClusterNote(_ note: Note) {
        switch note {
        case .waitingForMembers(let missing):
            let names = missing.map(\.description).joined(separator: ",")
            guard logLimiter.admit(names, loop.now) != nil else { break }
            log.info("first start: waiting for members", ["missing": .text(names)])
        case .bootstrapped(let cluster):
            log.info(
                "the cluster has begun", ["cluster_id": .text(String(cluster.rawValue, radix: 16))])
        case .roleChanged(let role, let term, let leader):
            let fields: LogFields = [
                "role": .text(role.name), "term": .int(term.rawValue),
                "leader": .text(leader.map(\.description) ?? "none"),
            ]
            log.info(role == .leader ? "LEADER: this node leads" : "role", fields)
        case .peerRefused(let peer, let refusal):
            let reason = text(of: refusal)
            guard let suppressed = logLimiter.admit("\(peer): \(reason)", loop.now)?.suppressed
            else { break }
            log.warning(
                "peer refused",
                ["peer": "\(peer)", "why": .text(reason), "not_logged": .int(suppressed)])
        case .peerFaulty(let peer, let fault):
            let what = text(of: fault)
            guard let suppressed = logLimiter.admit("\(peer): \(what)", loop.now)?.suppressed else {
                break
            }
            log.error(
                "peer violates the protocol",
                ["peer": "\(peer)", "what": .text(what), "not_logged": .int(suppressed)])
        case .contradicted(let leader, let index):
            log.error(
                "the leader lacks entries that are committed here: most members have lost data or were "
                    + "rolled back; this node stops participating. Copy its data directory before it is started "
                    + "again, because it may hold the last copy",
                [
                    "leader": "\(leader)", "from": .int(index.rawValue),
                    "data_dir": .text(settings.dataDirectory),
                ])
        case .membersChanged(let members, let learners):
            log.info(
                "members",
                [
                    "vote": .text(members.map(\.description).joined(separator: ",")),
                    "learn": .text(learners.map(\.description).joined(separator: ",")),
                ])
            updatePeerAddresses()
        case .asksToJoin(let id):
            log.warning("\(id) asks to join: \(id.joinCommand)")
        case .clusterVersion(let version):
            log.info("all members support a new version", ["version": .int(version)])
        case .retiring: log.warning("not serving", ["why": .text(text(of: NotReady.retiring))])
        default: preconditionFailure("\(note) is not about the cluster")
        }
    }

    private func writeStorageNote(_ note: Note) {
        switch note {
        case .entriesLost(let last, let through):
            log.error(
                "the disk has lost entries that this node had acknowledged; the leader sends them "
                    + "again: check the disk, and whether it honors fsync",
                [
                    "data_dir": .text(settings.dataDirectory), "after": .int(last.rawValue),
                    "through": .int(through.rawValue),
                ])
        case .snapshotTaken(let point, let bytes):
            log.info("snapshot taken", ["index": .int(point.index.rawValue), "bytes": .int(bytes)])
        case .snapshotInstalled(let point, let bytes):
            log.info(
                "snapshot installed", ["index": .int(point.index.rawValue), "bytes": .int(bytes)])
        case .awaitingSnapshot(let entry):
            log.info(
                "an entry needs a damaged block: waiting for a snapshot that includes it",
                ["index": .int(entry.rawValue)])
        case .entryStalled(let entry):
            log.error(
                "an entry needs a damaged block that no connected member has: start the absent "
                    + "members; if there are none, restore a backup or this directory",
                ["index": .int(entry.rawValue), "data_dir": .text(settings.dataDirectory)])
        case .fetchingBlocks:
            log.info("blocks are missing: this node does not vote until it has fetched them")
        case .blocksFetched(let unavailable):
            log.info("blocks fetched: this node votes again", ["unavailable": .int(unavailable)])
        case .repaired:
            log.info("log repaired: this node has all acknowledged entries and votes again")
        case .blockDamaged(let name):
            logRateLimited(
                .error,
                "a block of chat history or jobs is damaged: asking the other members; check the disk",
                ["block": "\(name)", "data_dir": .text(settings.dataDirectory)], count: "blocks")
        case .blockUnrecoverable(let name):
            logRateLimited(
                .error, "a block is damaged on all members: see parley blocks list",
                ["block": "\(name)"], count: "blocks")
        case .fileDamaged(let name):
            log.error(
                "a file is damaged: replacing it; do not restart this node until then, and check the disk",
                ["file": .text(name), "data_dir": .text(settings.dataDirectory)])
        case .filesRepaired: log.info("damaged files replaced")
        case .blockRepaired(let name):
            logRateLimited(.info, "block repaired", ["block": "\(name)"], count: "blocks")
        case .diskStalled where isWaitingForSpace:
            log.error(
                "disk full: the preallocated space is used up, and this node serves no requests until "
                    + "space is freed", ["data_dir": .text(settings.dataDirectory)])
        case .diskStalled:
            log.error(
                "the disk does not complete writes: this node serves no requests until it does; check the "
                    + "device and the file system below the data directory",
                ["data_dir": .text(settings.dataDirectory)])
        case .diskRecovered:
            log.info("the disk completes writes again", ["data_dir": .text(settings.dataDirectory)])
        default: preconditionFailure("\(note) is not about storage")
        }
    }

    private func writeImageNote(_ note: Note) {
        let directory = settings.imageDirectory
        switch note {
        case .imageDamaged(let id):
            logRateLimited(
                .error, "the file of an image is damaged: asking the other members; check the disk",
                ["image": .text(id), "directory": .text(directory)], count: "images")
        case .imageFilesMissing(let count):
            log.error(
                "files of images are missing: asking the other members; check the disk",
                [
                    "found": .int(count), "damaged": .int(node.imageReport(limit: 0).damagedCount),
                    "directory": .text(directory),
                ])
        case .imageRepaired(let id):
            logRateLimited(.info, "image repaired", ["image": .text(id)], count: "images")
        case .imageUnrecoverable(let id):
            logRateLimited(
                .error,
                "an image is lost, because no member has a good copy: see parley blocks list",
                ["image": .text(id)], count: "images")
        default: preconditionFailure("\(note) is not about images")
        }
    }

    /// Logs the replies that matter to an operator. Chat messages are logged only at debug level.
    func report(_ answer: ServerMessage) {
        guard case .chat(let reply) = answer else { return }
        switch reply {
        case .roomCreated(let room, _, _):
            log.info("room created", ["room_id": "\(room.id)", "name": .text(room.name)])
        case .joined(let reply):
            log.info("room joined", ["room_id": "\(reply.room.id)"])
        case .left(let room, let user):
            log.info("room left", ["room_id": "\(room)", "user": .text(user)])
        case .messageSent(let room, let id, let sequence, _, _):
            log.debug(
                "message sent",
                ["room_id": "\(room)", "message_id": "\(id)", "sequence": .int(sequence)])
        case .messageFailed(let room, _, let error, _):
            log.debug("message failed", ["room_id": "\(room)", "why": "\(error)"])
        case .deletionFailed(let room, _, let error, _):
            log.info("room not deleted", ["room_id": "\(room)", "why": "\(error)"])
        case .deletionBegun, .deletionDone, .roomDeleted, .roomsList, .roomsPage, .globalRoomsList,
            .createFailed, .joinFailed, .leaveFailed, .newMessage,
            .memberJoined, .memberLeft, .answer, .watching, .unwatched, .watchEnded, .history,
            .changeDone, .messageChanged, .readPosition, .signal, .listening, .stoppedListening,
            .requestFailed, .markedRead, .roomNotice, .inboxChanged, .watcherBanned,
            .restrictionChanged:
            break
        }
    }

    private func text(of fault: PeerFault) -> String {
        switch fault {
        case .secondLeader: "it claims to be leader in this node's term"
        case .claimBeyondLog:
            "it claims entries that this node never had: it is broken, or most members have lost data"
        case .foreignEntry: "it forwards an entry that only a leader may create"
        }
    }

    private func text(of refusal: PeerRefusal) -> String {
        switch refusal {
        case .foreignCluster: "it belongs to another cluster"
        case .notMember: "it is not a member"
        case .membersDiffer: "it was configured with other members; compare the member lists"
        case .tooOld:
            "its release is too old for a rolling update: stop all nodes, and update them together"
        case .tooNew:
            "its release is too new for a rolling update: stop all nodes, and update them together"
        case .removed: "it was removed from the cluster"
        case .restored: "it was restored from a backup; to rejoin, it needs an empty data directory"
        }
    }
}
