/// The workers of one client, which `close` stops and waits for.
@Loop
final class RunningWorkers {
    private var stops: [ObjectIdentifier: @Loop () -> Void] = [:]
    private let changed = AsyncCondition()
    /// No further worker may start.
    private(set) var isStopped = false

    nonisolated init() {}

    var isEmpty: Bool { stops.isEmpty }

    func add(_ worker: AnyObject, stop: @escaping @Loop () -> Void) {
        stops[ObjectIdentifier(worker)] = stop
    }

    func remove(_ worker: AnyObject) {
        stops[ObjectIdentifier(worker)] = nil
        changed.notify()
    }

    /// Begins the grace period of each.
    func stop() {
        isStopped = true
        for stop in stops.values { stop() }
    }

    func waitUntilEnded() async throws {
        try await changed.wait { isEmpty }
    }
}
