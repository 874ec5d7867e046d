// Tells the check of liveness what the model still waits for. It changes nothing.
extension ModelChecker {
    /// What these nodes still owe their clients, and what has expired but is still there.
    package func remainingWork(of nodes: [NodeID]) -> [RemainingWork] {
        var work: [RemainingWork] = []
        func add(_ amount: Int, _ subject: @autoclosure () -> String) {
            if amount > 0 { work.append(RemainingWork(subject(), amount, checker: Self.name)) }
        }
        for id in nodes {
            add(chat.observer.answers.unanswered[id], "chat requests that \(id) has not answered")
            add(clientViews[id].overdueCount, "requests that \(id) keeps past their timeout")
            add(chat.observer.inboxes.staleCount(at: id), "outdated inbox entries at \(id)")
        }
        let sessions = model.sessions.count { model.expiry(of: $0) <= model.stamp }
        add(sessions + model.closing.count, "expired sessions that are not released")
        add(model.services.overdueCount, "expired items of services that are not removed")
        return work
    }
}
