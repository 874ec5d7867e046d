/// Something that the cluster holds for a caller, until it is given back or expires.
enum Grant: Hashable, Sendable {
    case lock(String, fence: Int)
    case job(queue: String, receipt: String)
    case upload(id: String)

    /// What an operation can be granted.
    enum Kind: Sendable {
        case lock(String)
        case jobs(queue: String)
        case upload

        init?(operation id: String, name: String?) {
            switch (id, name) {
            case ("lock.acquire", let name?): self = .lock(name)
            case ("queue.receive", let name?), ("queue.take", let name?): self = .jobs(queue: name)
            case ("image.begin", _): self = .upload
            default: return nil
            }
        }
    }

    /// The grants in a successful response. `kinds` has an entry for each operation.
    static func all(in answer: Parley.Answer, kinds: [Kind?]) -> Set<Grant> {
        if case .upload? = kinds.first ?? nil {
            return answer.imageID.map { [.upload(id: $0)] } ?? []
        }
        guard let whole = try? answer.decode(Body.self) else { return [] }
        var grants: Set<Grant> = []
        for (kind, body) in zip(kinds, whole.answers ?? [whole]) {
            switch kind {
            case .lock(let name)?:
                if let fence = body.fence { grants.insert(.lock(name, fence: fence)) }
            case .jobs(let queue)?:
                for receipt in (body.messages ?? [body]).compactMap(\.receipt) {
                    grants.insert(.job(queue: queue, receipt: receipt))
                }
            case .upload?, nil: break
            }
        }
        return grants
    }

    /// Leaves out the data of jobs, which may not be decodable. The other operations of a batch may
    /// use the same names for other things.
    private struct Body: Decodable {
        enum CodingKeys: CodingKey { case fence, receipt, messages, answers }

        let fence: Int?
        let receipt: String?
        let messages: [Body]?
        let answers: [Body]?

        init(from decoder: any Decoder) {
            let fields = try? decoder.container(keyedBy: CodingKeys.self)
            fence = try? fields?.decode(Int.self, forKey: .fence)
            receipt = try? fields?.decode(String.self, forKey: .receipt)
            messages = try? fields?.decode([Body].self, forKey: .messages)
            answers = try? fields?.decode([Body].self, forKey: .answers)
        }
    }
}

extension Cluster {
    /// Performs a request that can be granted something, and gives back what it does not return.
    func performGranting(_ request: Request) async throws -> Parley.Answer {
        let late = LateResponses()
        var followed = request
        followed.late = late
        @Loop func cleanUp(except answer: Parley.Answer?) -> Task<Void, any Error> {
            cleanups.start { [self] in
                let all = try await late.successes()
                    .flatMap { Grant.all(in: $0, kinds: request.grantKinds) }
                // With an idempotency key, a retry gets the same grants as the first attempt.
                let received = answer.flatMap { $0.status < 300 ? $0 : nil }
                    .map { Grant.all(in: $0, kinds: request.grantKinds) }
                await giveBack(Set(all).subtracting(received ?? []))
            }
        }
        return try await cleanups.protect {
            do {
                let answer = try await perform(followed)
                if !late.isEmpty { _ = cleanUp(except: answer) }
                return answer
            } catch  where !late.isEmpty {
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

    /// A job keeps its attempts. A complete image stays, because others may already have seen it.
    func giveBack(_ grants: Set<Grant>) async {
        let tasks = grants.map { grant in spawn { try await self.giveBack(grant) } }
        for task in tasks { _ = await task.result }
    }

    /// Sends a request of a cleanup, which waits neither for other calls nor for room.
    @discardableResult
    func performCleanup(_ request: Request) async throws -> Parley.Answer {
        var request = request
        (request.keepsLease, request.job) = (true, nil)
        // The client's own timeout may be the very reason for the cleanup.
        (request.timeout, request.attemptTimeout) = (10, 2)
        return try await perform(request)
    }

    private func giveBack(_ grant: Grant) async throws {
        switch grant {
        case .lock(let name, let fence):
            try await performCleanup(Request("lock.release", name, ["token": fence]))
        case .job(let queue, let text):
            let receipt = Receipt(queue: queue, text: text, leaseDuration: 0, cluster: self)
            // Older nodes do not know `refund`.
            if try await performCleanup(receipt.nack(delay: 0, refund: true)).status == 400 {
                try await performCleanup(receipt.nack(delay: 0))
            }
        case .upload(let id):
            let state = try await performCleanup(Request("image.progress", id)).checked().headers
            guard state["upload-offset"] != state["upload-length"] else { return }
            try await performCleanup(Request("image.delete", id))
        }
    }
}
