/// A message between a conversation and its node. In a real node, they may run on different
/// threads.
enum ConversationMessage: Sendable {
    case toNode(NodeEvent)
    /// A token or a request that a WebSocket's session passes to the node.
    case fromSession(ConnectionID, NodeEvent)
    /// The node's thread sends this event back to the conversation.
    case echo(ConnectionID, ConversationEvent)
    case toConversation(ConnectionID, ConversationEvent)
}

// These messages usually arrive immediately. Sometimes a whole batch is late, so that messages of
// the two sides cross.
extension World {
    /// Delivers a message now, or with the host's next batch.
    mutating func post(_ message: ConversationMessage, _ host: Int) {
        if simNodes[host].lateBatch == nil {
            guard phase == .chaos, !options.ablation.excludes(.lateBatch),
                lateBatchStream.chance(1, in: 24)
            else { return dispatch(message, host) }
            statistics.count(.lateBatch)
            simNodes[host].lateBatch = []
            scheduleBatch(host)
        }
        simNodes[host].lateBatch?.append(message)
    }

    private mutating func scheduleBatch(_ host: Int) {
        let delay = lateBatchStream.interval(from: .microseconds(10), to: .milliseconds(5))
        push(.messageBatch, after: delay, host: host, epoch: environment.hosts[host].processEpoch)
    }

    /// Delivers the late batch. Messages that it causes go into the next batch, which preserves
    /// their order.
    mutating func onMessageBatch(_ host: Int) {
        let processEpoch = environment.hosts[host].processEpoch
        for message in exchange(&simNodes[host].lateBatch, with: []) ?? []
        where environment.hosts[host].processEpoch == processEpoch && verdict == nil {
            dispatch(message, host)
        }
        if simNodes[host].lateBatch?.isEmpty == false {
            scheduleBatch(host)
        } else {
            simNodes[host].lateBatch = nil
        }
    }

    private mutating func dispatch(_ message: ConversationMessage, _ host: Int) {
        switch message {
        case .toNode(let event):
            deliver(host, event)
            if case .request(let connection, let request) = event {
                probeAccess(request, of: Int(connection.slot), host)
            }
        case .fromSession(let connection, let event):
            checkSession(connection, host) { (model) throws(Violation) in
                try model.nodeReceived(event)
            }
            dispatch(.toNode(event), host)
        case .echo(let connection, let event): post(.toConversation(connection, event), host)
        case .toConversation(let connection, .answer(let answer))
        where isOpenWebSocket(connection, host):
            sendWebSocketMessage(answer, connection, host)
        case .toConversation(let connection, let event): stepHTTP(connection, host, event)
        }
    }
}
