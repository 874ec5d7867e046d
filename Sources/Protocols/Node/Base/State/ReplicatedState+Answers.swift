// Keeps erased data out of a copy of the state. Changes `sessions`, and `Calls` and
// `IdempotencyKeys` in `services`.

extension ReplicatedState {
    /// Removes the answers that are stored for retries and may quote erased data. No request can be
    /// executed again as a result. Only for a copy of the state.
    ///
    /// Sessions and calls do not record which service has answered, so they lose all answers.
    package mutating func forgetErasedAnswers() {
        sessions.forgetAnswers()
        services.change(Calls.self) { $0.forgetAnswers() }
        let current = services
        services.change(IdempotencyKeys.self) { $0.forgetAnswers(where: current.quotesErasedData) }
    }
}
