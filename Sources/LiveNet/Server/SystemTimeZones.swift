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
    private var files: [String: [UInt8]] = [:]
    private var checkAt = Instant.zero

    private static let interval = Interval.seconds(600)

    /// The events for the files that the node does not know yet.
    mutating func changes(for node: inout Node, at now: Instant) -> [NodeEvent] {
        guard now >= checkAt, node.isReady,
            let schedules = node.state.services.state(of: Queues.self)?.schedules
        else { return [] }
        checkAt = now + Self.interval
        var names: Set<String> = []
        for (_, schedule) in schedules.all {
            if case .cron(_, let zone) = schedule.definition.timing { names.insert(zone.name) }
        }
        // A zone that no schedule uses now may be used again, with the rules that the node has.
        return names.union(files.keys).sorted().compactMap { name in
            guard let file = SystemTimeZones.file(named: name), file != files[name] else {
                return nil
            }
            files[name] = file
            return .timeZone(name, tzif: file)
        }
    }
}
