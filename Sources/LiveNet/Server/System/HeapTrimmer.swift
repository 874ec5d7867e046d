import Protocols
import CUV
import Glibc

/// Returns freed memory to the system once a lot of it has accumulated.
///
/// Lowering glibc's thresholds would do that at once, but each large request would then cause page
/// faults.
struct HeapTrimmer {
    private static let period = Interval.seconds(2)
    private static let minimumBytes = 8 << 20

    private var checkAt = Instant.zero
    /// The least that the process has needed besides its state since the last trim.
    private var overhead = 0

    /// Returns true once per period.
    mutating func isDue(_ now: Instant) -> Bool {
        guard now >= checkAt else { return false }
        checkAt = now + Self.period
        return true
    }

    mutating func check(stateBytes: Int) {
        guard let before = Self.residentBytes() else { return }
        overhead = min(overhead, before - stateBytes)
        guard before - stateBytes >= overhead + Self.minimumBytes else { return }
        Self.trim()
        overhead = (Self.residentBytes() ?? before) - stateBytes
    }

    /// Makes the next check trim, because much has been freed that was in use at the last one.
    mutating func invalidate() { overhead = .min / 2 }

    /// Swift's `Glibc` module does not declare `malloc_trim`, and other C libraries lack it.
    static func trim() {
        guard let symbol = dlsym(nil, "malloc_trim") else { return }
        _ = unsafeBitCast(symbol, to: (@convention(c) (Int) -> Int32).self)(0)
    }

    private static func residentBytes() -> Int? {
        var bytes = 0
        return uv_resident_set_memory(&bytes) == 0 ? bytes : nil
    }
}
