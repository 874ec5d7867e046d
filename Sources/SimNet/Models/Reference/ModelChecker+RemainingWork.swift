extension ModelChecker {
    /// What these nodes still owe their clients.
    package func remainingWork(of nodes: [NodeID]) -> [RemainingWork] {
        nodes.filter { chat.observer.answers.unanswered[$0] > 0 }.map {
            RemainingWork(
                "chat requests that \($0) has not answered", chat.observer.answers.unanswered[$0],
                checker: Self.name)
        }
    }
}
