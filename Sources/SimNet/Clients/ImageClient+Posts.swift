// Uploads whose first bytes travel with the `POST`. See `HTTPClientEnd`.
extension ImageClient {
    /// A node would draw a new ID for each attempt.
    mutating func post(_ new: NewImage, attempt: Int) {
        let command = ServiceMessage.image("\(current.id)-a\(attempt)", .begin(new))
        send(ServiceMessage(Batch([command], key: current.id)))
    }

    mutating func onPosted(_ message: ServerMessage, attempt: Int) {
        guard case .answered(let answer) = message,
            case .added(let offset)? = answer.answer(of: Images.self)
        else {
            // The cluster may be too old or too full for good. An earlier attempt may have succeeded.
            let ids = (0..<attempt + 1).map { "\(current.id)-a\($0)" }
            unwanted += ids.suffix(3).map { KnownImage(id: $0, length: current.length) }
            return finishTask(keeps: false)
        }
        // The response is lost, while the first attempt may or may not have stored its bytes.
        if !isQuiescing, prng.chance(1, in: 4) { return reconnect() }
        if uploadName(of: answer.key) != "\(current.id)-" { return reportUnexpected(message) }
        current = KnownImage(id: answer.key, length: current.length)
        if offset > 0 { confirmations.append(Confirmation(image: current.id, offset: offset)) }
        onOffset(offset)
    }
}
