import CParleyClient

/// Tells workers of SIGTERM. The signal has its earlier meaning again when the last one has ended.
@Loop
enum Termination {
    private static let bell = Bell()
    private static var listeners: [ObjectIdentifier: @Loop () -> Void] = [:]
    private static var watch: Task<Void, any Error>?

    static func add(_ owner: AnyObject, _ listener: @escaping @Loop () -> Void) {
        listeners[ObjectIdentifier(owner)] = listener
        guard watch == nil else { return }
        _ = bell.silence()
        parley_report_sigterm(bell.writer)
        watch = spawn {
            while true {
                try await Signal().sleep(until: .infinity, orFor: bell.ringing)
                guard bell.silence() else { continue }
                for listener in listeners.values { listener() }
            }
        }
    }

    static func remove(_ owner: AnyObject) {
        guard listeners.removeValue(forKey: ObjectIdentifier(owner)) != nil, listeners.isEmpty
        else { return }
        parley_forget_sigterm()
        watch?.cancel()
        watch = nil
    }
}
