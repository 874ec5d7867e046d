// Appends and downloads. They advance the `phase` of the current task.
extension ImageClient {
    /// One series of pieces.
    struct Append: Equatable, Sendable {
        /// What the client does after its last piece.
        enum Ending: Equatable, Sendable {
            case finish
            /// With a checksum, the pieces have wrong bytes, and none of them may be kept.
            case discard
            /// Like `discard`, but the client closes its connection.
            case disconnect
            /// The node must refuse this request.
            case invalid(ImageRequest)
        }

        let range: Range<UInt64>
        let hasChecksum: Bool
        let ending: Ending
        let maxPiece: Int
        /// The offset of the next piece.
        var offset: UInt64
        /// The `append` request was sent.
        var isOpen = false
        var hasEnded = false
        /// The size of the piece that the node has asked for.
        var allowance = 0

        var isAbandoned: Bool { ending == .discard || ending == .disconnect }
    }

    mutating func drawAppend() -> Append {
        var start = current.safeOffset ?? 0
        var end = current.length
        var ending = Append.Ending.finish
        var hasChecksum = prng.chance(1, in: 4)
        var maxPiece = prng.chance(1, in: 4) ? 40 : 200
        switch isQuiescing ? .max : prng.int(in: 0..<20) {
        case 0, 1: start = prng.below(end)
        case 2...6: end -= prng.below(end - start + 1)
        case 7, 8:
            hasChecksum = true
            ending = settings.speaksHTTP ? .disconnect : .discard
        case 9, 10, 11:
            end -= prng.below(end - start)
            ending = .disconnect
        case 12 where !hasChecksum: ending = .invalid(.piece([0], hash: imageHash(of: [0])))
        case 13 where !settings.speaksHTTP:
            end -= prng.below(end - start + 1)
            let again = ImageRequest.append(id: current.id, at: end, hasChecksum: false)
            ending = .invalid(prng.chance(1, in: 2) ? again : .piece([], hash: imageHash(of: [])))
        // More pieces than one entry can add.
        case 14 where !settings.speaksHTTP && prng.chance(1, in: 2):
            hasChecksum = true
            maxPiece = 1
            end = min(end, start + UInt64(prng.int(in: 63..<67)))
        default: break
        }
        return Append(
            range: start..<end, hasChecksum: hasChecksum, ending: ending, maxPiece: maxPiece,
            offset: start)
    }

    /// Begins the append, or sends its next piece and whatever follows the last one.
    mutating func continueAppend(_ state: Append) {
        var append = state
        guard append.isOpen else {
            append.isOpen = true
            phase = .sending(append)
            return send(.append(id: current.id, at: append.offset, hasChecksum: append.hasChecksum))
        }
        let left = Int(append.range.upperBound - append.offset)
        if left > 0 {
            let limit = min(append.allowance, append.maxPiece)
            let count = min(left, prng.chance(1, in: 2) ? limit : prng.int(in: 1..<limit + 1))
            append.offset += UInt64(count)
            var bytes = Array(current.content(count: append.offset).suffix(count))
            if append.hasChecksum, append.isAbandoned { bytes[0] ^= 0xFF }
            send(.piece(bytes, hash: imageHash(of: bytes)))
        }
        // A request that may fail by itself waits until the node has answered the last piece.
        let followsAtOnce = append.ending == .finish || prng.chance(1, in: 2) && append.isAbandoned
        append.hasEnded = left == 0 || append.offset == append.range.upperBound && followsAtOnce
        phase = .sending(append)
        guard append.hasEnded else { return }
        // Over HTTP, the client does not learn when an earlier append is fenced off.
        if append.hasChecksum, append.isAbandoned, !settings.speaksHTTP {
            discardedFrom = append.range.lowerBound
        }
        switch append.ending {
        case .finish: send(.finish)
        case .invalid(let request):
            send(request)
            if settings.speaksHTTP { send(.finish) }
        case .disconnect: reconnect()
        case .discard:
            send(.discard)
            proceed(to: .queryingOffset)
        }
    }

    mutating func onReply(_ reply: ImageReply, to state: Append) {
        var append = state
        switch reply {
        case .readyForPiece(let count):
            // With more than eight uploads on a node, the pieces would be smaller.
            let expected = max(1, settings.maxPiece / 4)...settings.maxPiece
            if !settings.speaksHTTP, !expected.contains(count) { reportUnexpected(reply) }
            guard !append.hasEnded else { return }
            append.allowance = max(1, count)
            let hasMore = append.offset < append.range.upperBound || append.ending != .finish
            let pauses = hasMore && !isQuiescing && !settings.speaksHTTP && prng.chance(1, in: 8)
            let longest = prng.chance(1, in: 12) ? 7_000 : 200
            proceed(to: .sending(append), after: pauses ? 1..<longest : 0..<1)
        case .safe(let offset, let isComplete):
            // An append at the end of a complete image needs no pieces.
            let isAnswer = append.hasEnded && append.ending == .finish || append.range.isEmpty
            if !isAnswer || offset != append.offset || isComplete != (offset == current.length) {
                reportUnexpected(reply)
            }
            if !append.range.isEmpty { confirm(offset, of: current) }
            onOffset(offset)
        case .wrongOffset(let offset, let isComplete):
            if offset == append.range.lowerBound || isComplete != (offset == current.length) {
                reportUnexpected(reply)
            }
            onOffset(offset)
        case .notFound:
            // A second append may be on its way, and its reply must not reach the next task.
            if case .invalid = append.ending { dialer.disconnect(now, &prng, into: &out) }
            onImageGone()
        case .failed(let error, let progress):
            // The node had the append's lease, so it knows at least of the bytes before it.
            if let progress, !current.isShared,
                !(append.range.lowerBound...current.length).contains(progress.offset)
                    || (progress.left == nil) != (progress.offset == current.length)
            {
                reportUnexpected(reply)
            }
            onFailure(error, of: append)
        case .bytes: reportUnexpected(reply)
        }
    }

    mutating func confirm(_ offset: UInt64, of image: KnownImage) {
        confirmations.append(Confirmation(image: image.id, offset: offset, isOther: image.isOther))
    }

    private mutating func onFailure(_ error: RequestError, of append: Append) {
        let isInvalid = if case .invalid = append.ending { append.hasEnded } else { false }
        switch error {
        case .invalidRequest where !isInvalid: reportUnexpected(error)
        // Over HTTP, the node verifies the checksum.
        case .invalidContent where append.hasChecksum && settings.speaksHTTP:
            discardedFrom = append.range.lowerBound
        case .invalidContent: reportUnexpected(error)
        // Querying the offset first would use up the rate limit again.
        case .rateLimited where !isInvalid:
            return proceed(to: .sending(drawAppend()), after: 20..<300)
        // Others may have taken the space since the upload began.
        case .stateFull where settings.quota > 0:
            dialer.disconnect(now, &prng, into: &out)
            unwanted.append(current)
            return finishTask(keeps: false)
        default: break
        }
        guard isInvalid, !settings.speaksHTTP else { return onRefusal() }
        if case .invalid(.append) = append.ending {
            // The first append is still open, and late replies to it must not reach the next one.
            send(.discard)
            return proceed(to: .queryingOffset)
        }
        // Resume at once, while the node may still be adding the earlier pieces.
        proceed(to: error == .invalidRequest ? .sending(drawAppend()) : .queryingOffset)
    }

    mutating func onReply(_ reply: ImageReply, toReadOf range: Range<UInt64>) {
        switch reply {
        case .bytes(let bytes):
            let end = range.lowerBound + UInt64(bytes.count)
            let rest = min(range.upperBound, current.length)
            // A node ends its reply with the piece, but a response has the whole range.
            guard !bytes.isEmpty, settings.speaksHTTP ? end == rest : end <= rest,
                current.content(count: end).suffix(bytes.count).elementsEqual(bytes)
            else { return reportUnexpected(reply) }
            guard end == rest else { return proceed(to: .reading(end..<range.upperBound)) }
            hasVerifiedFinalImage = current.id == finalImage
            finishTask(keeps: true)
        case .notFound, .failed(.unavailable, _):
            // A node may not know the image yet, but over HTTP it asks the leader first.
            if reply == .notFound, settings.speaksHTTP, !current.isShared, !isLost {
                reportUnexpected(reply)
            }
            onRefusal()
        case .failed: onRefusal()
        case .readyForPiece, .safe, .wrongOffset: reportUnexpected(reply)
        }
    }
}
