// Uploads whose first bytes travel with the `POST`. See `HTTPClientEnd`.
extension ImageClient {
    /// After this many attempts, a refusal ends the task.
    private static let maxPostAttempts = 4

    /// A node would draw a new ID for each attempt.
    mutating func post(_ new: NewImage, after earlier: [PostAttempt]) {
        // A repetition without a body cannot say which file it means, so all attempts must have one.
        let isEmpty =
            !earlier.isEmpty && !earlier.contains(where: \.isOther) && prng.chance(1, in: 3)
        let mayDiffer = !isEmpty && !earlier.contains(where: \.isEmpty)
        let attempt = PostAttempt(
            of: current.id, number: earlier.count, isOther: mayDiffer && prng.chance(1, in: 3),
            isEmpty: isEmpty, hasChecksum: prng.chance(1, in: 5))
        phase = .posting(new, attempts: earlier + [attempt])
        send(ServiceMessage(Batch([.image(attempt.id, .begin(new))], key: current.id)))
        // The request stays in its socket, and races with the next attempt.
        if !isQuiescing, prng.chance(1, in: 5) { reconnect() }
    }

    mutating func onPosted(_ message: ServerMessage, to attempts: [PostAttempt]) {
        guard let attempt = attempts.last else { return reportUnexpected(message) }
        let body = attempt.body(of: current.length)
        guard case .answered(let answer) = message,
            case .added(let offset)? = answer.answer(of: Images.self)
        else {
            if case .serviceFailed(_, _, .nameTaken) = message,
                attempts.allSatisfy({ body.starts(with: $0.body(of: current.length)) })
            {
                reportUnexpected("a refusal for other bytes")
            }
            return onPostRefused(attempts)
        }
        if uploadName(of: answer.key) != "\(current.id)-" { return reportUnexpected(message) }
        // Given the image's path, a client would continue after whatever another attempt stores.
        guard offset >= body.count else {
            if !mayVanish { reportUnexpected("an image with \(offset) of \(body.count) bytes") }
            return onPostRefused(attempts)
        }
        let image = KnownImage(id: answer.key, length: current.length, isOther: attempt.isOther)
        if offset > 0 { confirm(offset, of: image) }
        // The response is lost, or the client uses its key again by mistake.
        if !isQuiescing, prng.chance(1, in: 3) { return reconnect() }
        current = image
        onOffset(offset)
    }

    /// The cluster may be too old or too full for good. An earlier attempt may have succeeded.
    private mutating func onPostRefused(_ attempts: [PostAttempt]) {
        if !isQuiescing, attempts.count < Self.maxPostAttempts, prng.chance(2, in: 3) {
            return retry()
        }
        unwanted += attempts.map { KnownImage(id: $0.id, length: current.length) }
        finishTask(keeps: false)
    }
}
