import Glibc
import LiveLoop
import LiveRoutes
import Protocols

/// Keeps the keys of one issuer up to date on a background thread.
///
/// ## Overview
/// The keys are loaded periodically, and whenever a token has an unknown key. A source that fails
/// keeps its last good keys.
///
/// ## Function
/// Anyone can send a token with an unknown key, so loads are at least `Schedule.minimum` apart. A
/// refresh requested in between is not dropped but served by the next load. So junk tokens can
/// delay a valid token, but cannot get it refused.
public final class IdentityProvider: @unchecked Sendable {
    /// The issuer whose keys are updated.
    public let issuer: Issuer
    private let sources: [KeySource]
    private let schedule: Schedule

    // Guarded by the monitor.
    /// For each source, its last good content and the keys in it.
    private var loaded: [(bytes: [UInt8], keys: KeySet)]
    private var started = 0
    private var finished = 0
    private var isRequested = false
    private var isStopping = false
    private let monitor = Monitor()

    private var thread: pthread_t?

    /// The time from the start of one load to the start of the next.
    struct Schedule {
        /// When a token or an operator requests a refresh.
        var minimum: Interval
        /// After a success.
        var regular: Interval
        /// After a failure.
        var retry: Interval

        static let files = Schedule(
            minimum: .milliseconds(100), regular: .seconds(2), retry: .seconds(2))
        static let urls = Schedule(
            minimum: .seconds(2), regular: .seconds(300), retry: .seconds(15))
    }

    /// Reads the file sources, and throws if one is unusable. URLs are not fetched yet, because a
    /// node must be able to start while its provider is down.
    init(_ issuer: Issuer, sources: [KeySource]) throws(SettingError) {
        self.issuer = issuer
        self.sources = sources
        let hasOnlyFiles = sources.allSatisfy(\.isFile)
        schedule = hasOnlyFiles ? .files : .urls
        loaded = try sources.map { source throws(SettingError) in
            guard source.isFile else { return ([], KeySet()) }
            do {
                let bytes = try source.load()
                return (bytes, try KeySet(bytes))
            } catch { throw SettingError("ACCESS_ISSUERS", source.location, "\(error)") }
        }
        issuer.setKeys(loaded.map(\.keys), isCurrent: hasOnlyFiles)
    }

    /// The issuers of these providers, by every `iss` that their tokens may have.
    public static func issuers(of providers: [IdentityProvider]) -> [String: Issuer] {
        var issuers: [String: Issuer] = [:]
        for issuer in providers.map(\.issuer) {
            for name in [issuer.name] + issuer.policy.aliases { issuers[name] = issuer }
        }
        return issuers
    }

    /// One explanation for each unusable key in the sources.
    public var skippedKeys: [String] { monitor.locked { loaded.flatMap(\.keys.skipped) } }

    /// Loads all sources synchronously. Returns one message for each that failed.
    public func refresh() -> [String] {
        var loaded = monitor.locked { self.loaded }
        var failures: [String] = []
        var isCurrent = true
        for (index, source) in sources.enumerated() {
            do {
                let bytes = try source.load { self.monitor.locked { self.isStopping } }
                guard bytes.isEmpty || bytes != loaded[index].bytes else { continue }
                loaded[index] = (bytes, try KeySet(bytes))
            } catch {
                if (error as? IssuerKeyError)?.withdrawsKeys == true {
                    loaded[index] = ([], KeySet())
                } else {
                    isCurrent = false
                }
                failures.append("\(source.location) \(error)")
            }
        }
        issuer.setKeys(loaded.map(\.keys), isCurrent: isCurrent)
        monitor.locked { self.loaded = loaded }
        return failures
    }

    // MARK: The thread

    /// Starts loading the keys in the background.
    public func start(log: Log) {
        guard thread == nil else { return }
        monitor.locked { isStopping = false }
        for warning in issuer.ruleWarnings {
            log.warning(
                "a rule of an issuer may have no effect",
                ["issuer": .text(issuer.name), "reason": .text(warning)])
        }
        thread = startThread("issuer-keys") { self.run(log) }
    }

    /// Stops the thread. A request in flight is canceled within a second.
    public func stop() {
        guard let thread = exchange(&thread, with: nil) else { return }
        monitor.locked {
            isStopping = true
            monitor.signal()
        }
        pthread_join(thread, nil)
    }

    /// Requests a load that starts after this call, without blocking. Returns its number, to
    /// compare with `lastFinished`.
    @discardableResult
    public func requestRefresh() -> Int {
        monitor.locked {
            isRequested = true
            monitor.signal()
            return started + 1
        }
    }

    /// The number of the last finished load, whether or not it succeeded.
    var lastFinished: Int { monitor.locked { finished } }

    private func run(_ log: Log) {
        var logged: (keys: [KeySet], failures: [String]) = ([], [])
        while true {
            let start = Monitor.now
            monitor.locked {
                started += 1
                isRequested = false
            }
            let failures = refresh()
            let (keys, isCancelled) = monitor.locked {
                finished = started
                return (loaded.map(\.keys), isStopping)
            }
            guard !isCancelled else { return }
            // Compare counts so that an outage is logged once: its error messages vary between
            // attempts.
            if failures.count != logged.failures.count || keys != logged.keys {
                report(failures, to: log)
            }
            logged = (keys, failures)
            let interval = failures.isEmpty ? schedule.regular : schedule.retry
            guard wait(atLeastUntil: start + schedule.minimum, atMostUntil: start + interval) else {
                return
            }
        }
    }

    /// Returns false if the thread should exit.
    private func wait(atLeastUntil earliest: Instant, atMostUntil latest: Instant) -> Bool {
        monitor.locked {
            while !isStopping {
                let due = isRequested ? earliest : latest
                guard Monitor.now < due else { return true }
                monitor.wait(until: due)
            }
            return false
        }
    }

    private func report(_ failures: [String], to log: Log) {
        let name = LogValue.text(issuer.name)
        let count = LogValue.int(issuer.keyCount)
        for failure in failures {
            log.warning(
                "the keys of an issuer cannot be loaded: "
                    + (issuer.keyCount == 0
                        ? "its tokens are refused" : "keeping the last good ones"),
                ["issuer": name, "keys": count, "reason": .text(failure)])
        }
        guard failures.isEmpty else { return }
        log.info("keys of an issuer loaded", ["issuer": name, "keys": count])
        for skipped in skippedKeys {
            log.warning(
                "a key of an issuer is not used", ["issuer": name, "reason": .text(skipped)])
        }
    }
}
