import LiveCodecs
import Protocols
import Glibc

/// Reads the system's time zone database.
enum SystemTimeZones {
    /// The largest zones have about 4 kB.
    private static let maxFileBytes = 64 << 10

    /// The TZif file of a zone, from `TZDIR` or `/usr/share/zoneinfo`; nil if there is none.
    static func file(named name: String) -> [UInt8]? {
        guard TimeZoneRules.isName(name) else { return nil }
        let directory = getenv("TZDIR").flatMap { String(cString: $0).unlessEmpty }
        let descriptor = open(
            "\(directory ?? "/usr/share/zoneinfo")/\(name)", O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        var bytes = [UInt8](repeating: 0, count: maxFileBytes)
        let count = read(descriptor, &bytes, maxFileBytes)
        return count > 0 ? Array(bytes[..<count]) : nil
    }
}

/// Finds the zones of schedules whose files have changed, so that an update of the system's
/// database reaches existing schedules.
struct TimeZoneMonitor {
    private struct Zone {
        var file: [UInt8]?
        /// Nil if the file is missing or invalid.
        var fingerprint: UInt64?
        var readAt = Instant.zero
    }

    /// The zones that schedules use.
    private var zones: [String: Zone] = [:]
    private var checkAt = Instant.zero

    private static let interval = Interval.seconds(600)
    private static let maxFilesPerSecond = 16

    /// The events for the files that the node does not know yet.
    mutating func changes(for node: Node, at now: Instant) -> [NodeEvent] {
        guard now >= checkAt, node.isReady,
            let used = node.state.services.state(of: Queues.self)?.schedules.zoneCounts
        else { return [] }
        checkAt = now + .seconds(1)
        zones = zones.filter { used.contains(TextKey($0.key)) }
        let due = used.map(\.key.text).filter { now >= zones[$0]?.readAt ?? now }
        return due.prefix(Self.maxFilesPerSecond).compactMap { name in
            var zone = zones[name] ?? Zone()
            defer { zones[name] = zone }
            zone.readAt = now + Self.interval
            let file = SystemTimeZones.file(named: name)
            guard exchange(&zone.file, with: file) != file else { return nil }
            zone.fingerprint = file.flatMap { TimeZoneRules(name: name, tzif: $0)?.fingerprint }
            return file.map { .timeZone(name, tzif: $0) }
        }
    }

    /// `parley doctor` compares the nodes by these.
    var fingerprints: [(name: String, rules: String?)] {
        zones.sorted { $0.key < $1.key }.map { ($0, $1.fingerprint.map { String($0, radix: 16) }) }
    }
}
