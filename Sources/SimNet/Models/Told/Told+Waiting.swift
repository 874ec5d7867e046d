// No client waits for something that has already happened, and everything expires on time.
extension Told {
    /// How many consecutive checks may find clients waiting needlessly, because the node may be
    /// busy with a snapshot.
    private static let mostVainLooks = 5
    /// How late an expiry may be. It takes a log entry, which faults may delay.
    private static let patience = Interval.seconds(30)

    /// A node may keep a client waiting only if the log has no answer for it yet, or if it is
    /// watching a value that has not changed.
    func lookForVainWaiting(
        _ own: inout ClientViews, _ step: Step, _ node: UnsafePointer<Node>
    ) throws(Violation) {
        // The clients with a watch, and those among them whose value has changed.
        var (watches, changed) = (0, 0)
        var asked = 0
        var askers: [RequestNumbering] = []
        for connection in own.connections {
            for question in connection.questions where !question.isMoot {
                if case .service(let message, _) = question.request,
                    ServiceModel.knows(message.service)
                {
                    asked += 1
                }
                guard question.request.patience > .zero else { continue }
                switch question.request {
                case .watch(let asked, let known, _):
                    watches += 1
                    // Only single-key watches are compared. Membership rows also depend on the
                    // other nodes.
                    if ServiceModel.knows(asked.service), !asked.isAboutAll,
                        node.pointee.state.fingerprint(of: asked) != known
                    {
                        changed += 1
                    }
                case .service(_, let numbering?): askers.append(numbering)
                default: break
                }
            }
        }
        guard asked + watches > 0 else { return own.vainLooks = 0 }
        let session = node.pointee.state.nodeSession(of: step.id)
        let meant = model.services.waiting.count { asker, _ in
            asker.session == session
                || askers.contains { $0.session == asker.session && $0.sequence == asker.sequence }
        }
        var (isVain, held) = (false, 0)
        for (name, count) in node.look({ $0.holdings }) {
            switch "\(name)" {
            case "requests": held += count
            case "requests that wait":
                held += count
                isVain = isVain || count > meant
            case "watches":
                held += count
                isVain = isVain || count > watches - changed
            default: break
            }
        }
        try step.require(
            held >= asked + watches,
            "has \(held) requests under way, and \(asked + watches) clients wait for an answer")
        own.vainLooks = isVain ? own.vainLooks + 1 : 0
        try step.require(
            own.vainLooks <= Self.mostVainLooks,
            "lets clients wait though the log has answered them: by that \(meant) wait for a service "
                + "and \(watches - changed) for a change")
    }

    /// Everything that was due at `stamp`, the cluster time of the previous check, must have
    /// expired. The current time would be too strict: after a long pause, the expiry entry may be
    /// queued behind others.
    func lookForOverdue(at stamp: ClusterTime, _ step: Step) throws(Violation) {
        func compare(_ end: ClusterTime?, _ what: String) throws(Violation) {
            guard let end else { return }
            try step.require(
                stamp - end <= Self.patience,
                "keeps \(what) \((model.stamp - end).milliseconds) ms beyond its time")
        }
        try compare(model.services.nextEnd, "something in a service")
        for session in model.sessions where !model.services.isWaiting(session.id) {
            let life =
                session.node == nil ? model.limits.clientSessionLife : model.limits.nodeSessionLife
            try compare(session.lastActive + life, "session \(session.id.rawValue)")
        }
    }
}
