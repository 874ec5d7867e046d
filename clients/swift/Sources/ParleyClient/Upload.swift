import Foundation

/// The requests of one upload, with tus 1.0.
struct Upload {
    private let parley: Parley
    private let total: Int
    private var request: Request
    private var pace: Pace
    private let remains: UploadRemains

    private var cluster: Cluster { parley.cluster }

    init(
        _ parley: Parley, total: Int, name: String?, room: String, user: String?, pieceSize: Int?
    ) throws {
        guard pieceSize ?? 1 > 0 else { throw ParleyError("pieceSize must be greater than 0.") }
        let name = name == "" ? nil : name
        // A node refuses an empty ID. Leaving it out would make the attachment an ordinary image.
        let room = room == Parley.noRoom ? nil : room
        let pairs = [("filename", name), ("parley-room", room), ("parley-user", user)].compactMap {
            key, value in value.map { "\(key) \(Data($0.utf8).base64EncodedString())" }
        }
        let metadata = pairs.isEmpty ? nil : pairs.joined(separator: ",")
        request = try Request(
            "image.begin", nil, ["Upload-Length": total, "Upload-Metadata": metadata])
        remains = UploadRemains(parley.cluster)
        request.late = remains.late
        pace = Pace(timeout: parley.cluster.timeout, fixedSize: pieceSize)
        self.parley = parley
        self.total = total
    }

    /// Returns the image ID. With `readsAhead`, it reads a piece while the previous one is sent.
    mutating func run(
        readsAhead: Bool, progress: (Int, Int) -> Void, read: (Range<Int>) async throws -> Data
    ) async throws -> String {
        let remains = remains
        return try await cluster.cleanups.protect {
            do {
                let id = try await transfer(readsAhead: readsAhead, progress: progress, read: read)
                await remains.remove(except: id)
                return id
            } catch {
                let cleanup = await remains.remove(except: nil)
                // During an outage, waiting would only prolong the timeout.
                if (error as? ParleyError)?.isTemporary != true { _ = await cleanup?.result }
                throw error
            }
        }
    }

    private mutating func transfer(
        readsAhead: Bool, progress: (Int, Int) -> Void, read: (Range<Int>) async throws -> Data
    ) async throws -> String {
        if total > 0 { progress(0, total) }
        let (id, first) = try await begin(read: read)
        if first > 0 || total == 0 { progress(first, total) }
        var done = first
        var deadline = now() + cluster.timeout
        var backoff = Backoff()
        var ahead: (range: Range<Int>, piece: Data?)?
        while done < total {
            let range = nextRange(from: done)
            let readAt = now()
            let known = ahead?.range == range ? ahead?.piece : nil
            let piece = if let known { known } else { try await read(range) }
            // Time spent reading the source does not count toward the timeout.
            deadline += now() - readAt
            let upload = self
            let limit = deadline
            async let sent = upload.append(piece, at: range.lowerBound, to: id, until: limit)
            if readsAhead, range.upperBound < total {
                let next = nextRange(from: range.upperBound)
                ahead = (next, try? await read(next))
            }
            let (offset, failure, adapted) = try await sent
            pace = adapted
            if offset > done {
                progress(offset, total)
                deadline = now() + cluster.timeout
                backoff = Backoff()
            } else {
                try await cluster.sleep(until: min(deadline, now() + backoff.next()))
                guard now() < deadline else {
                    let cause = failure.map { ": \($0.detail)" } ?? "."
                    throw ParleyError(
                        "Upload \(id) makes no progress\(cause)", kind: .unavailable,
                        status: failure?.status, node: failure?.node)
                }
            }
            done = offset
        }
        return id
    }

    private func nextRange(from offset: Int) -> Range<Int> {
        offset..<offset + min(pace.size, total - offset)
    }

    /// Creates the image, with its first bytes.
    private mutating func begin(read: (Range<Int>) async throws -> Data) async throws
        -> (id: String, offset: Int)
    {
        let answer = try await create(with: total > 0 ? read(nextRange(from: 0)) : Data())
        await remains.onKeyAnswered()
        try answer.checked()
        let id = try answer.required(answer.imageID)
        await remains.onCreated(id)
        return (id, answer.uploadOffset ?? 0)
    }

    /// All its requests are one call, so they create at most one image.
    @Loop
    private mutating func create(with piece: Data) async throws -> Parley.Answer {
        let key = CallKey(in: .take(), cluster.position)
        let deadline = now() + cluster.timeout
        var keyed = request
        keyed.key = key
        // Repeating the request for an empty image could create it.
        remains.onBegin(total > 0 ? request : nil, key: key)
        if !piece.isEmpty {
            var withBytes = keyed
            // This leaves time for a retry.
            withBytes.timeout = cluster.timeout * 2 / 3
            do {
                if let answer = try await send(withBytes, piece, adapting: &pace) { return answer }
            } catch let error as ParleyError where error.isTemporary {
                keyed.isInDoubt = error.kind == .outcomeUnknown
            }
        }
        // The bytes may be stored, or be the cause. The response says where to continue.
        keyed.timeout = max(deadline - now(), cluster.timeout / 3)
        return try await cluster.perform(keyed)
    }

    /// Returns the new upload offset, and the error if the piece was not accepted.
    private func append(
        _ piece: Data, at offset: Int, to id: String, until deadline: Double
    ) async throws -> (offset: Int, failure: ParleyError?, pace: Pace) {
        var request = try Request("image.append", id, ["Upload-Offset": offset])
        request.timeout = deadline - now()
        request.late = remains.late
        var pace = pace
        var answer: Parley.Answer
        var failure: ParleyError?
        do {
            guard let sent = try await send(request, piece, adapting: &pace) else {
                return (offset, ParleyError("A proxy refuses its size.", status: 413), pace)
            }
            answer = try sent.checked()
        } catch let error as ParleyError
            where [.outcomeUnknown, .conflict, .locked].contains(error.kind)
        {
            // Part of the piece may be durable. Without Tus-Resumable, HEAD gets 503, not 423.
            failure = error
            do {
                answer = try await cluster.perform(Request("image.progress", id)).checked()
            } catch let later as ParleyError where later.isTemporary {
                throw error.kind == .outcomeUnknown ? error : later
            }
        }
        return (try answer.required(answer.uploadOffset), failure, pace)
    }

    /// Does not retry after a lost response. Returns nil if the piece is too large for a proxy.
    private func send(_ request: Request, _ piece: Data, adapting pace: inout Pace) async throws
        -> Parley.Answer?
    {
        var request = request
        try request.setBody(piece)
        request.isRetryable = false
        request.attemptTimeout = .infinity
        let canShrink = pace.canShrink(piece.count)
        request.isExpected = { canShrink && $0.isTooLargeForProxy }
        do {
            let answer = try await cluster.perform(request)
            if answer.isTooLargeForProxy {
                pace.onFailure(piece.count, isTooLarge: true)
                return nil
            }
            if answer.status < 300 { pace.onSuccess(piece.count, seconds: now() - answer.sentAt) }
            return answer
        } catch let error as ParleyError where error.kind == .outcomeUnknown {
            pace.onFailure(piece.count)
            throw error
        }
    }
}

extension Parley.Answer {
    fileprivate var uploadOffset: Int? {
        headers["upload-offset"].flatMap { Int($0) }.flatMap { $0 < 0 ? nil : $0 }
    }

    /// A node's own 413 is about the whole image.
    fileprivate var isTooLargeForProxy: Bool { status == 413 && isForeign }
}
