import ParleyLiveHost
import Synchronization

@testable import IntegrationSupport

/// Ports, directories and a common log for the hosts of one test.
final class HostGroup {
    final class Lines: Sendable {
        let all = Mutex<[String]>([])
    }

    static let key = "a key that is only for tests"

    let addresses: [String]
    private let root = TemporaryDirectory()
    private let lines = Lines()

    init(hosts: Int) { addresses = FreePorts.take(hosts).map { "127.0.0.1:\($0)" } }

    func directory(_ id: Int) -> String { "\(root.path)/hosts/\(id)" }

    func settings(_ id: Int, key: String = HostGroup.key) -> HostSettings {
        var settings = HostSettings(
            id: id, addresses: addresses, directory: directory(id), key: key)
        settings.log = { [lines] line in lines.all.withLock { $0.append(line) } }
        return settings
    }

    func waitForLog(_ text: String) async throws {
        try await poll("the log has \"\(text)\": \(lines.all.withLock { $0 })") {
            lines.all.withLock { $0.contains { $0.contains(text) } }
        }
    }
}

extension LiveHost {
    /// Waits until the machine satisfies a condition.
    func waitUntil(_ what: String, _ condition: @escaping @Sendable (M) -> Bool) async throws {
        try await poll(what) { try await inspect(condition) }
    }
}

private func poll(_ what: @autoclosure () -> String, _ condition: () async throws -> Bool)
    async throws
{
    let deadline = Deadline(seconds: 60)
    while true {
        // Read first: other tests may occupy all threads, so that this task resumes much later.
        let isLastAttempt = deadline.hasPassed
        if try await condition() { return }
        guard !isLastAttempt else { throw LiveFailure("timed out: \(what())") }
        try await Task.sleep(for: .milliseconds(10))
    }
}
