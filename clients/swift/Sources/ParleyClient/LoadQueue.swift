import Foundation

/// Serializes the callers of one client that want to load the same key.
@Loop
final class LoadQueue {
    private let cluster: Cluster
    private let key: Data
    private let semaphore = AsyncSemaphore(permits: 1)
    private var callers = 0
    private var outage: (count: Int, error: ParleyError?) = (0, nil)

    private init(_ key: Data, of cluster: Cluster) { (self.key, self.cluster) = (key, cluster) }

    /// Returns when it is the caller's turn. The caller must then call `release`.
    static func acquire(_ key: String, of cluster: Cluster) async throws -> LoadQueue {
        let queue = cluster.loading[Data(key.utf8)] ?? LoadQueue(Data(key.utf8), of: cluster)
        cluster.loading[queue.key] = queue
        queue.callers += 1
        let outages = queue.outage.count
        do {
            _ = try await queue.semaphore.acquire(until: .infinity)
        } catch {
            queue.removeCaller()
            throw error
        }
        guard queue.outage.count > outages, let error = queue.outage.error else { return queue }
        queue.release()
        throw error
    }

    /// Callers queued during an outage fail together, instead of timing out one by one.
    func failWaiters(with error: ParleyError) { outage = (outage.count + 1, error) }

    func release() {
        semaphore.release()
        removeCaller()
    }

    private func removeCaller() {
        callers -= 1
        if callers == 0 { cluster.loading[key] = nil }
    }
}
