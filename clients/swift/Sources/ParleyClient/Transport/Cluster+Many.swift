extension Cluster {
    private static let maxBatchOperations = 64

    /// Performs requests in order, in as few bulks as possible, and stops at the first failure.
    ///
    /// The requests must be all reads or all changes. A result is nil if its
    /// request was not applied because of an earlier failure.
    func perform<Value: Sendable>(
        all requests: [Request], inBatches: Bool = false,
        _ read: @Sendable (Parley.Answer) throws -> Value
    ) async -> [Result<Value, any Error>?] {
        var results: [Result<Value, any Error>?] = []
        var failure: (any Error)?
        while results.count < requests.count, failure == nil {
            let rest = requests[results.count...].prefix(inBatches ? Self.maxBatchOperations : .max)
            var chunk = Array(rest.prefix(max(1, isBatching ? Bulk.fittingCount(of: rest) : 1)))
            // A request keeps its key if it is sent singly after its bulk.
            for index in chunk.indices where chunk[index].needsKey && !inBatches {
                chunk[index].key = CallKey(in: .take(), position)
            }
            defer { for request in chunk { request.key?.slot.release() } }
            let answers: [Parley.Answer?]
            do {
                answers = try await inBatches ? performBatch(chunk) : performBulk(&chunk)
            } catch {
                results += chunk.map { _ in .failure(error) }
                break
            }
            for (request, known) in zip(chunk, answers) {
                if known == nil, failure != nil {
                    let error = ParleyError(
                        "The request may have been applied.", kind: .outcomeUnknown)
                    results.append(request.isInDoubt ? .failure(error) : nil)
                    continue
                }
                do {
                    let answer = if let known { known } else { try await perform(request) }
                    results.append(.success(try read(answer)))
                } catch {
                    results.append(.failure(error))
                    failure = error
                }
            }
        }
        return results + Array(repeating: nil, count: requests.count - results.count)
    }

    /// Performs reads in as few bulks as the node allows, and throws the first error.
    func read<Value: Sendable>(
        all requests: [Request], _ decode: @Sendable (Parley.Answer) throws -> Value
    ) async throws -> [Value] {
        var values = [Value?](repeating: nil, count: requests.count)
        var first = 0
        var limit = Bulk.maxOperations
        while first < requests.count {
            let unserved = requests.indices[first...].prefix(limit).filter { values[$0] == nil }
            var chunk = unserved.map { requests[$0] }
            chunk = Array(chunk.prefix(max(1, isBatching ? Bulk.fittingCount(of: chunk) : 1)))
            var served = 0
            for case (let index, let answer?) in zip(unserved, try await performBulk(&chunk))
            where answer.status == 200 {
                values[index] = try decode(answer)
                served += 1
            }
            if served > 0 {
                // A node stops partway through an expensive bulk, so send little more than that.
                limit = min(2 * served, Bulk.maxOperations)
            } else {
                // This waits out an outage or a rate limit, or gets the reason for the refusal.
                var alone = requests[first]
                alone.mayShare = false
                values[first] = try decode(await perform(alone))
            }
            while first < requests.count, values[first] != nil { first += 1 }
        }
        return values.compactMap { $0 }
    }

    /// Like `performBulk`, but all requests are applied or none.
    private func performBatch(_ requests: [Request]) async throws -> [Parley.Answer?] {
        guard requests.count > 1 else { return [nil] }
        var batch = try Request(batch: requests.map(Parley.Operation.init))
        batch.waitsForRoom = false
        let whole = try await perform(batch)
        guard whole.status == 200 else { return requests.map { _ in nil } }
        return try whole.required(whole.json["answers"].array).map {
            Parley.Answer(status: 200, headers: [:], node: whole.node, bytes: try JSON.encode($0))
        }
    }

    /// Returns nil for the requests that must be sent singly, and marks those that are in doubt.
    private func performBulk(_ requests: inout [Request]) async throws -> [Parley.Answer?] {
        let none = [Parley.Answer?](repeating: nil, count: requests.count)
        guard requests.count > 1, try await currentNode(until: now() + 5).acceptsBulks else {
            return none
        }
        let whole = try await perform(Bulk.request(requests))
        let parts = Bulk.isRefused(whole) ? nil : Bulk.responses(in: whole, count: requests.count)
        let answers = parts.map { zip(requests, $0).map { $0.explainingOlderNode($1) } }
        for index in requests.indices where !requests[index].isRead {
            requests[index].isInDoubt =
                whole.isRetryInDoubt || answers?[index].mayBeDone ?? !Bulk.isRefused(whole)
        }
        let job = requests[0].job
        return answers?.map {
            let leavesDoubt = whole.isRetryInDoubt && $0.status >= 400 && !$0.isDefinite
            return $0.isTemporary || leavesDoubt || job?.needsRoom($0) == true ? nil : $0
        } ?? none
    }
}
