/// The kind of a scheduled event.
///
/// Events of a host, from `tick` to `transfer`, wait in its inbox while it is paused or busy, and
/// are lost when it is down. `Driver.process` handles the kinds that concern the environment; the
/// meaning of the others is up to the driver.
package enum ScheduledKind: UInt8, Sendable {
    // Events of a host
    case tick
    case peerUp
    case peerDown
    case peerMessage
    case peerBytes
    case persisted
    case snapshotSaved
    case clientConnect
    case clientRequest
    case clientBytes
    case clientGone
    case backlog
    case edgeTick
    case wallClock
    case drain
    case remoteCall
    case imageFile
    case messageBatch
    case storageResult
    case transfer
    // Events of the world
    case wake
    case linkConnect
    case peerFlush
    case logWritten
    case snapshotWritten
    case filesRead
    case wallSecond
    case clientOpened
    case clientMessage
    case serverBytes
    case clientClosed
    case clientWake
    case clientDrain
    case nemesis
    case restart
    case heal
    case ambush
    case liveness
    case checkConverged
    case measureDisk
    case backup
    case endIsolation

    /// True for events that only a running host can handle.
    package var isForHost: Bool { rawValue <= ScheduledKind.transfer.rawValue }
}

/// A future event: 24 bytes, ordered by time and then by the order of scheduling.
package struct Scheduled: Sendable {
    /// Virtual nanoseconds since the run's start.
    package var time: Int64
    /// Breaks ties: the event that was scheduled first goes first.
    var sequence: UInt32 = 0
    package var kind: ScheduledKind
    /// The host that it concerns.
    package var host: UInt8 = 0
    /// The other host, or the client.
    package var other: UInt16 = 0
    /// A slot of a pool, or a small number; depends on the kind.
    package var payload: UInt32 = 0
    /// The epoch of the host, link or connection that it belongs to. Events of an earlier epoch are
    /// dropped.
    package var epoch: UInt32 = 0

    func precedes(_ other: Scheduled) -> Bool {
        time != other.time ? time < other.time : sequence < other.sequence
    }
}

/// Detects that virtual time hardly advances, because an event keeps rescheduling itself.
struct StallDetector: Sendable {
    /// The number of events per measurement.
    static let windowSize: UInt32 = 1 << 16
    /// The shortest virtual time that `windowSize` events may take.
    static let minDuration = Interval.milliseconds(500)

    private var events: UInt32 = 0
    private var windowStart: Int64 = 0

    /// Counts an event; true if it completes a window that took less than `minDuration`.
    mutating func isStalled(at now: Int64) -> Bool {
        events += 1
        guard events == StallDetector.windowSize else { return false }
        defer {
            events = 0
            windowStart = now
        }
        return now - windowStart < StallDetector.minDuration.nanoseconds
    }
}

/// The event queue: a binary heap ordered by time, then by the order of scheduling.
///
/// Events are plain values in one array; pushing allocates only when the array grows.
package struct Schedule: Sendable {
    private var heap: [Scheduled] = []
    private var nextSequence: UInt32 = 0

    package init() { heap.reserveCapacity(512) }

    package var nextTime: Int64? { heap.first?.time }

    /// True if an event is scheduled for exactly this time.
    package func isDue(at time: Int64) -> Bool { heap.contains { $0.time == time } }

    /// Adds an event and assigns its sequence number.
    mutating func push(_ event: Scheduled) {
        var event = event
        event.sequence = nextSequence
        nextSequence &+= 1
        heap.append(event)
        var position = heap.count - 1
        while position > 0 {
            let parent = (position - 1) >> 1
            guard event.precedes(heap[parent]) else { break }
            heap[position] = heap[parent]
            position = parent
        }
        heap[position] = event
    }

    mutating func pop() -> Scheduled? {
        guard let last = heap.popLast() else { return nil }
        guard !heap.isEmpty else { return last }
        let first = heap[0]
        let count = heap.count
        var position = 0
        while true {
            var child = 2 * position + 1
            guard child < count else { break }
            if child + 1 < count, heap[child + 1].precedes(heap[child]) { child += 1 }
            guard heap[child].precedes(last) else { break }
            heap[position] = heap[child]
            position = child
        }
        heap[position] = last
        return first
    }
}
