import CParleyClient

/// Forwards SIGTERM and SIGINT to workers. The previous signal handlers are restored when the last
/// worker has ended.
@Loop
enum Termination {
    private static let wakeup = WakeupPipe()
    private static var listeners: [ObjectIdentifier: @Loop (_ signal: Int32) -> Void] = [:]
    private static var watch: Task<Void, any Error>?

    static func add(_ owner: AnyObject, _ listener: @escaping @Loop (_ signal: Int32) -> Void) {
        listeners[ObjectIdentifier(owner)] = listener
        guard watch == nil else { return }
        _ = wakeup.drain()
        parley_report_signals(wakeup.writer)
        watch = spawn {
            while true {
                try await AsyncCondition().sleep(until: .infinity, orFor: wakeup.readable)
                for signal in wakeup.drain() {
                    for listener in listeners.values { listener(Int32(signal)) }
                }
            }
        }
    }

    static func remove(_ owner: AnyObject) {
        guard listeners.removeValue(forKey: ObjectIdentifier(owner)) != nil, listeners.isEmpty
        else { return }
        parley_forget_signals()
        watch?.cancel()
        watch = nil
    }
}
