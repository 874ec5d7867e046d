/// Something that the cluster holds for a caller, until it is given back or expires.
enum Grant: Hashable, Sendable {
    case lock(String, fence: Int)
    case job(queue: String, receipt: String)
    case upload(id: String)

    /// The grants in a response.
    static func all(in answer: Parley.Answer, of kind: GrantKind?) -> Set<Grant> {
        guard !answer.isForeign, (200..<300).contains(answer.status) else { return [] }
        if case .upload? = kind { return answer.imageID.map { [.upload(id: $0)] } ?? [] }
        return Set(all(in: try? answer.decode(Body.self), of: kind))
    }

    private static func all(in body: Body?, of kind: GrantKind?) -> [Grant] {
        guard let body else { return [] }
        switch kind {
        case .lock(let name, _)?:
            return body.fence.map { [.lock(name, fence: $0)] } ?? []
        case .jobs(let queue, _)?:
            let receipts = (body.messages ?? [body]).compactMap(\.receipt)
            return receipts.map { .job(queue: queue, receipt: $0) }
        case .list(let kinds)?:
            let bodies = body.responses?.map { $0.status < 300 ? $0.body : nil } ?? body.answers
            return zip(bodies ?? [], kinds).flatMap { all(in: $0, of: $1) }
        case .upload?, nil: return []
        }
    }

    /// Leaves out the data of jobs, which may not be decodable. The other operations of a batch may
    /// use the same names for other things.
    private struct Body: Decodable {
        enum CodingKeys: CodingKey {
            case fence
            case receipt
            case messages
            case answers
            case responses
        }

        struct Response: Decodable {
            let status: Int
            let body: Body?
        }

        let fence: Int?
        let receipt: String?
        let messages: [Body]?
        let answers: [Body?]?
        let responses: [Response]?

        init(from decoder: any Decoder) {
            let fields = try? decoder.container(keyedBy: CodingKeys.self)
            fence = try? fields?.decode(Int.self, forKey: .fence)
            receipt = try? fields?.decode(String.self, forKey: .receipt)
            messages = try? fields?.decode([Body].self, forKey: .messages)
            answers = try? fields?.decode([Body?].self, forKey: .answers)
            responses = try? fields?.decode([Response].self, forKey: .responses)
        }
    }
}

extension Cluster {
    /// Performs a request that can be granted something, and gives back what it does not return.
    func performGranting(_ request: Request) async throws -> Parley.Answer {
        let late = LateResponses()
        var followed = request
        followed.late = late
        var isCleaningUp = false
        defer { if !isCleaningUp { late.releaseSlot() } }
        @Loop func cleanUp(except answer: Parley.Answer?) -> Task<Void, any Error> {
            isCleaningUp = true
            return cleanups.start { [self] in
                defer { late.releaseSlot() }
                try await giveBackGrants(of: request, in: late, except: answer)
            }
        }
        return try await cleanups.protect {
            do {
                let answer = try await perform(followed)
                if !late.isEmpty { _ = cleanUp(except: answer) }
                return answer
            } catch  where !late.isEmpty {
                let isUnknown = (error as? ParleyError)?.kind == .outcomeUnknown
                if isUnknown, request.grantKind?.canBeLookedUp == true { throw error }
                let cleanup = cleanUp(except: nil)
                guard error is CancellationError else { throw error }
                // A node ends a wait at once. If it hangs, an idle worker must still stop promptly.
                let limit = request.wait > 0 ? now() + 0.5 : .infinity
                if try await spawn({ try await late.wait(until: limit) }).value {
                    _ = await cleanup.result
                }
                throw error
            }
        }
    }

    /// Gives back what the late responses hold. If one is overdue or lost, the key yields it again.
    private func giveBackGrants(
        of request: Request, in late: LateResponses, except received: Parley.Answer?
    ) async throws {
        let kind = request.grantKind
        // With an idempotency key, a retry gets the same grants as the first attempt.
        var accounted = received.map { Grant.all(in: $0, of: kind) } ?? []
        // The first round leaves time to fail over before `close` stops waiting.
        for deadline in [now() + LateResponses.overdueSeconds, .infinity] {
            let isComplete = try await late.wait(until: deadline)
            var grants = Set(late.answers.flatMap { Grant.all(in: $0, of: kind) })
            let isUnknown = grants.isEmpty && accounted.isEmpty && (!isComplete || late.isInDoubt)
            if isUnknown, kind?.isReversible == true, request.retry == .key, let key = late.key {
                var again = request
                again.repeatCall(with: key)
                if let answer = try? await performCleanup(again) {
                    grants = Grant.all(in: answer, of: kind)
                }
            }
            await giveBack(grants.subtracting(accounted))
            accounted.formUnion(grants)
            if isComplete { return }
        }
    }

    /// A job keeps its attempts. A complete image stays, because others may already have seen it.
    func giveBack(_ grants: Set<Grant>) async {
        let tasks = grants.map { grant in spawn { try await self.giveBack(grant) } }
        for task in tasks { _ = await task.result }
    }

    /// Sends a request of a cleanup, which waits neither for other calls nor for room.
    @discardableResult
    func performCleanup(_ request: Request) async throws -> Parley.Answer {
        var request = request
        request.keepsLease = true
        request.job = nil
        // The client's own timeout may be the very reason for the cleanup.
        request.timeout = 10
        request.attemptTimeout = 2
        return try await perform(request)
    }

    private func giveBack(_ grant: Grant) async throws {
        switch grant {
        case .lock(let name, let fence):
            try await performCleanup(Request("lock.release", name, ["token": fence]))
        case .job(let queue, let text):
            let receipt = Receipt(queue: queue, text: text, leaseDuration: 0, cluster: self)
            try await performCleanup(receipt.refund())
        case .upload(let id):
            let state = try await performCleanup(Request("image.progress", id)).checked().headers
            guard state["upload-offset"] != state["upload-length"] else { return }
            try await performCleanup(Request("image.delete", id))
        }
    }
}
