/// Finds missing image files without reading any. It probes one file at a time, and lists the
/// directory when any file turns out to be gone, because it is rarely the only one.
struct ImageSurvey: Equatable, Sendable {
    /// When the next file is probed; nil while the driver is at it.
    private var probeAt: Instant? = .zero
    private var cursor = TextKey("")
    private var needsListing = false
    /// The earliest time for the next listing.
    private var listAt = Instant.zero
    /// Files that have failed to get their readable names.
    private var unnamed: [String] = []

    /// A probe wakes two threads. Once a second, that would add a tenth to an idle node's CPU time.
    private static let probeInterval = Interval.seconds(3)
    private static let maxUnnamed = 64

    /// The next file to probe, if that is due.
    mutating func beginProbe(
        in images: Images, at now: Instant, maxVisits: Int, isHeld: (TextKey, Image) -> Bool
    ) -> (id: String, image: Image)? {
        guard let time = probeAt, time <= now, images.count > 0 else { return nil }
        probeAt = now + Self.probeInterval
        var rest = images.images(from: cursor)
        for _ in 0..<min(maxVisits, images.count) {
            var next = rest.next()
            if next == nil {
                rest = images.images(from: TextKey(""))
                next = rest.next()
            }
            guard let (key, image) = next else { break }
            cursor = TextKey(key.text + "\0")
            guard isHeld(key, image) else { continue }
            probeAt = nil
            return (key.text, image)
        }
        return nil
    }

    mutating func finishProbe(at now: Instant) { probeAt = now + Self.probeInterval }

    mutating func requireListing() { needsListing = true }

    /// True if the directory must be listed now. A listing takes time linear in the images, so the
    /// pause between two grows with their number.
    mutating func beginListing(imageCount: Int, at now: Instant) -> Bool {
        guard needsListing, listAt <= now else { return false }
        needsListing = false
        listAt = now + max(.seconds(1), .microseconds(100) * Int64(imageCount))
        return true
    }

    /// Beyond the limit, the file gets its name when it is probed.
    mutating func addUnnamed(_ id: String) {
        if unnamed.count < Self.maxUnnamed, !unnamed.contains(id) { unnamed.append(id) }
    }

    mutating func takeUnnamed() -> String? { unnamed.isEmpty ? nil : unnamed.removeFirst() }
}
