// What is true of the chat agent between two steps. Only reads.

extension ChatAgent {
    package func checkInvariants(_ check: inout Invariants, _ node: AgentContext) {
        fanOut.checkInvariants(&check, clients: node.clients)
        inboxes.checkInvariants(&check, followers: fanOut.followers)
        for number in pendingCommands.map(\.key) + federation.operations.map(\.key) {
            check("the agent learns how a command ends", node.isPending(number))
        }
        for number in reads.map(\.key) + federation.reads.map(\.key) {
            check("the agent learns how a read ends", node.isPending(read: number))
        }
        checkListCounts(&check, clients: node.clients)
        federation.checkCalls(&check)
        federation.checkDeadlines(&check)
    }

    /// The requests of a closed connection are dropped only when their turn comes.
    private func checkListCounts(_ check: inout Invariants, clients: Clients) {
        var counts = OrderedMap<ConnectionID, Int>()
        func count(_ connection: ConnectionID) { counts.update(connection, default: 0) { $0 += 1 } }
        for (_, pending) in pendingCommands {
            for list in pending.lists { count(list.connection) }
        }
        for (_, read) in reads where read.request.roomQuery != nil { count(read.connection) }
        for case .discovery(let request) in federation.listings.map(\.requester) {
            count(request.connection)
        }
        for request in lists.waiting { count(request.connection) }
        for connection in clients.connections {
            check(
                "a connection's list requests are counted",
                clients.pendingLists(of: connection) == counts[connection] ?? 0)
        }
    }
}

extension Federation {
    /// Each of these flags blocks further calls of its kind until its call ends.
    fileprivate func checkCalls(_ check: inout Invariants) {
        var heartbeats = [ClusterName]()
        var deliveries = [ClusterName]()
        var lists = [ClusterName]()
        var senders: [ConnectionID] = []
        for (_, call) in calls {
            switch call.purpose {
            case .heartbeat: heartbeats.append(call.cluster)
            case .outbox: deliveries.append(call.cluster)
            case .list: lists.append(call.cluster)
            case .forward(let connection): senders.append(connection)
            case .vote: break
            }
        }
        func peers(where isSet: (PeerStatus) -> Bool) -> [ClusterName] {
            peerStatuses.filter { isSet($0.value) }.map(\.key)
        }
        check(
            "a heartbeat is pending only with its call",
            heartbeats.sorted() == peers { $0.isHeartbeatPending })
        check(
            "a delivery is pending only with its call",
            deliveries.sorted() == peers { $0.isDelivering })
        check("a listing is pending only with its call", lists.sorted() == peers { $0.isListing })
        check(
            "a forwarded message is in flight only with its call",
            senders.sorted() == forwards.filter(\.isInFlight).map(\.connection).sorted())
        for listing in listings {
            check(
                "a listing waits only for open calls",
                !listing.waitingFor.isEmpty && listing.waitingFor.allSatisfy(lists.contains))
        }
    }

    fileprivate func checkDeadlines(_ check: inout Invariants) {
        let wakeAt = wakeAt ?? .distantFuture
        for (_, call) in calls { check("a call times out on time", wakeAt <= call.deadline) }
        for join in joins { check("a foreign join times out on time", wakeAt <= join.deadline) }
        for held in heldAnswers { check("a held answer is sent on time", wakeAt <= held.deadline) }
    }
}
