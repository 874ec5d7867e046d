// Chooses what an image client does next. It sets `current` and `phase`, and keeps the list of its
// images.
extension ImageClient {
    /// A single request, and what the client expects of it.
    struct Probe: Equatable, Sendable {
        enum Expectation: Equatable, Sendable {
            /// Any answer; the reference model judges it.
            case answer
            case invalid
            case reply(ImageReply)
        }

        let request: ClientRequest
        let expectation: Expectation

        init(_ message: ServiceMessage, _ expectation: Expectation = .answer) {
            request = .service(message, request: nil)
            self.expectation = expectation
        }

        init(_ transfer: ImageRequest, _ reply: ImageReply) {
            request = .images(transfer)
            expectation = .reply(reply)
        }
    }

    /// More images would only make the run slower.
    private static let maxImages = 6

    mutating func chooseTask() {
        taskCount += 1
        discardedFrom = nil
        guard !isQuiescing else { return chooseFinalTask() }
        if images.count > Self.maxImages { unwanted.append(images.removeFirst()) }
        if !unwanted.isEmpty, prng.chance(2, in: 3) {
            return begin(.removing, unwanted.removeFirst())
        }
        let known = images.isEmpty ? nil : prng.int(in: 0..<images.count)
        switch (prng.int(in: 0..<20), known) {
        case (0..<7, let index?): continueWith(images.remove(at: index))
        case (7, let index?): begin(.removing, images.remove(at: index))
        case (8..<11, _): phase = .probing(drawQuery())
        case (11..<13, _): phase = .probing(settings.speaksHTTP ? drawQuery() : drawOddRequest())
        // Over HTTP, another caller's request may be pipelined after this one, which HEAD cannot follow.
        case (13..<16, _) where !settings.speaksHTTP && (room == nil || prng.chance(1, in: 3)):
            let query = ChatQuery(.rooms(name: nil, Paging()), by: nil)
            phase = .probing(Probe(.room("", query: query)))
        default:
            let isAttached = room != nil && prng.chance(2, in: 3)
            let isShared = isAttached || settings.hasRivals && prng.chance(1, in: 2)
            let length = prng.chance(1, in: 20) ? 0 : drawLength(upTo: 600)
            begin(.creating, newImage(length, suffix: isShared ? "s" : ""))
            if isAttached { current.room = room }
            if settings.speaksHTTP, !isShared, prng.chance(2, in: 3) {
                phase = .posting(drawProperties(), attempts: [])
            }
        }
    }

    /// Finishes the paused uploads, makes room in the quota, and uploads one more image.
    private mutating func chooseFinalTask() {
        if let index = images.firstIndex(where: { !$0.isComplete }) {
            return begin(.queryingOffset, images.remove(at: index))
        }
        if settings.quota > 0 { unwanted += exchange(&images, with: []) }
        guard unwanted.isEmpty else { return begin(.removing, unwanted.removeFirst()) }
        begin(.creating, newImage(drawLength(upTo: 100)))
        finalImage = current.id
    }

    private mutating func begin(_ first: Phase, _ image: KnownImage) {
        phase = first
        current = image
    }

    /// Resumes an upload, or downloads a range of an image.
    private mutating func continueWith(_ image: KnownImage) {
        guard image.isComplete, image.length > 0 else { return begin(.queryingOffset, image) }
        let start = prng.chance(1, in: 2) ? 0 : prng.below(image.length)
        // The range may reach beyond the end.
        let end = prng.chance(1, in: 2) ? image.length : start + 1 + prng.below(image.length)
        begin(.reading(start..<end), image)
    }

    // MARK: Images

    private func newImage(_ length: UInt64, suffix: String = "") -> KnownImage {
        KnownImage(
            id: "\(simulatedImagePrefix)\(id.rawValue)-\(taskCount)\(suffix)", length: length)
    }

    /// Half of the lengths are round, so that together they can equal the quota.
    private mutating func drawLength(upTo limit: Int) -> UInt64 {
        let length = prng.int(in: 1..<min(limit, 12 * settings.maxPiece) + 1)
        return UInt64(length > 100 && prng.chance(1, in: 2) ? length / 100 * 100 : length)
    }

    mutating func drawProperties() -> NewImage {
        let name = prng.pick(["", "cat.png", "Käse.JPG", "../x"])
        let pairs = [("filename", name), (NewImage.roomKey, current.room?.description ?? "")]
        let metadata = pairs.filter { !$0.1.isEmpty }
            .map { "\($0.0) \(Base64.encode(Array($0.1.utf8)))" }
        return NewImage(
            length: current.length, name: name, metadata: metadata.joined(separator: ","),
            at: WallTime(milliseconds: now.nanoseconds / 1_000_000))
    }

    // MARK: Single requests

    private mutating func drawQuery() -> Probe {
        let known = images.isEmpty ? "unknown" : prng.pick(images).id
        switch prng.int(in: 0..<8) {
        case 0: return Probe(.images(.state, known))
        case 1: return Probe(.images(.list, prng.chance(1, in: 2) ? "" : known))
        case 2: return Probe(.image("unknown", .remove))
        case 3, 4:
            return Probe(
                .images(
                    of: "web/uploader\(prng.below(2))", onlyUnfinished: prng.chance(1, in: 3),
                    from: prng.chance(1, in: 2) ? "" : known))
        default: return Probe(.images(.uploads, prng.chance(3, in: 4) ? "" : known))
        }
    }

    /// A request at or beyond a documented limit, or about bytes that do not exist.
    private mutating func drawOddRequest() -> Probe {
        switch (prng.int(in: 0..<9), images.first { $0.isComplete && !$0.isShared }) {
        case (0, _): return Probe(.append(id: "unknown", at: 0, hasChecksum: false), .notFound)
        case (1, let image?):
            return Probe(.read(id: image.id, offset: image.length, count: 1), .notFound)
        case (2, let image?):
            let offset = prng.chance(1, in: 2) ? image.length : prng.below(image.length + 2)
            return Probe(
                .append(id: image.id, at: offset, hasChecksum: false),
                offset == image.length
                    ? .safe(offset, isComplete: true) : .wrongOffset(image.length, isComplete: true)
            )
        case (3, _):
            let commands: [ImageCommand] = [
                .take, .hold(NodeID(1), through: 1), .lose(NodeID(1), from: 0), .appoint(NodeID(1)),
                .add(AddedPieces(start: 0, pieces: [], holders: [], lease: 0, epoch: 0)),
            ]
            return Probe(.image("unknown", prng.pick(commands)), .invalid)
        case (4, let image?):
            let new = NewImage(length: 1, name: "", metadata: "", at: WallTime(milliseconds: 0))
            let command =
                prng.chance(1, in: 2) ? ImageCommand.make(new) : .makeWithin(new, quota: 0)
            return Probe(.image(image.id, command))
        default: return drawCreationAtLimit()
        }
    }

    private mutating func drawCreationAtLimit() -> Probe {
        let excess = prng.int(in: 0..<2)
        var id = "odd-\(self.id.rawValue)-\(taskCount)"
        var new = NewImage(length: 1, name: "", metadata: "", at: WallTime(milliseconds: 0))
        switch prng.int(in: 0..<6) {
        case 0: id += String(repeating: "x", count: 64 + excess - id.utf8.count)
        case 1: id += excess == 0 ? "09AZaz" : prng.pick(["/", ":", "@", "[", "`", "{"])
        case 2: new.length = (64 << 30) + UInt64(excess)
        case 3: new.name = String(repeating: "n", count: 1_024 + excess)
        case 4: new.metadata = String(repeating: "m", count: 4_096 + excess)
        default:
            new.metadata =
                excess == 0 ? "a,b YQ==" : prng.pick(RequestRules.malformedMetadata)
        }
        guard excess == 0 else { return Probe(.image(id, .make(new)), .invalid) }
        unwanted.append(KnownImage(id: id, length: new.length))
        return Probe(.image(id, .make(new)))
    }

    private func isGivenUp(_ message: ServerMessage, _ probe: Probe) -> Bool {
        guard case .images(.append(let id, _, _, _, _)) = probe.request else { return false }
        return message == .images(.notFound) && lostImages.contains(id)
    }

    mutating func onAnswer(_ message: ServerMessage, to probe: Probe) {
        let error: RequestError? =
            switch message {
            case .images(.failed(let error, _)), .serviceFailed(_, _, let error): error
            default: nil
            }
        let isExpected =
            switch probe.expectation {
            case .answer: if case .answered = message { true } else { false }
            case .invalid: error == .invalidRequest
            case .reply(let reply): message == .images(reply) || isGivenUp(message, probe)
            }
        if !isExpected, error?.isTransient != true, error != .forbidden {
            reportUnexpected(message)
        }
        finishTask(keeps: false)
        // The newest room is the most likely one to be deleted soon.
        if case .answered(let answer) = message, case .rooms(let rooms, _)? = answer.roomAnswer {
            room =
                (prng.chance(1, in: 2) || rooms.isEmpty ? rooms.last : prng.pick(rooms))?.creation
                .id
        }
        // Race with another client for its upload.
        guard case .answered(let answer) = message, !isQuiescing,
            case .uploads(let uploads, _)? = answer.answer(of: Images.self)
        else { return }
        let shared = uploads.map { KnownImage(id: $0.id, length: $0.view.length) }
            .filter { $0.isShared && isSimulatedImage($0.id) }
        guard !shared.isEmpty else { return }
        current = prng.pick(shared)
        images.removeAll { [id = current.id] in $0.id == id }
        proceed(to: .queryingOffset)
    }
}
