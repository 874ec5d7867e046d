/// A message between a conversation and its node. In a real node, they may run on different
/// threads.
enum Letter: Sendable {
    case toNode(NodeEvent)
    case toConversation(ConnectionID, ConversationEvent)
}

// These messages usually arrive immediately. Sometimes a whole batch is late, so that messages of
// the two sides cross.
extension World {
    /// Delivers a message now, or with the host's next batch.
    mutating func post(_ letter: Letter, _ host: Int) {
        if hosts[host].mail == nil {
            guard phase == .chaos, !options.ablation.lacks(.lateBatch), lateMail.chance(1, in: 24)
            else { return deliver(letter, host) }
            statistics.count(.lateBatch)
            hosts[host].mail = []
            awaitMail(host)
        }
        hosts[host].mail?.append(letter)
    }

    private mutating func awaitMail(_ host: Int) {
        let delay = lateMail.interval(from: .microseconds(10), to: .milliseconds(5))
        push(.mail, after: delay, host: host, epoch: hosts[host].life)
    }

    /// Delivers the late batch. Messages that it causes go into the next batch, which preserves
    /// their order.
    mutating func onMail(_ host: Int) {
        let life = hosts[host].life
        for letter in exchange(&hosts[host].mail, with: []) ?? []
        where hosts[host].life == life && verdict == nil {
            deliver(letter, host)
        }
        if hosts[host].mail?.isEmpty == false { awaitMail(host) } else { hosts[host].mail = nil }
    }

    private mutating func deliver(_ letter: Letter, _ host: Int) {
        switch letter {
        case .toNode(let event):
            tell(host, event)
            if case .request(let connection, let request) = event {
                intrude(request, of: Int(connection.slot), host)
            }
        case .toConversation(let connection, let event): stepHTTP(connection, host, event)
        }
    }
}
