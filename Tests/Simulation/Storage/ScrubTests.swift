import Testing

@testable import ParleyStorage

@Suite("storage: the pace of the scrub")
struct ScrubTests {
    /// Runs the periods of some seconds over items of one size, and returns when each pass ended.
    private func passes(count: Int, bytes: Int, seconds: Int64) -> [Int64] {
        var scrub = Scrub(idleTime: .milliseconds(100))
        var (ends, left) = ([Int64](), count)
        for period in 0..<4 * seconds {
            let now = Instant.zero + NodeStorage.period * period
            guard case .read(let budget)? = scrub.nextStep(storedBytes: count * bytes, at: now)
            else { continue }
            var batch = Scrub.Batch()
            batch.count = min(left, (budget + bytes - 1) / bytes)
            batch.bytes = batch.count * bytes
            left -= batch.count
            batch.isLast = left == 0
            scrub.onRead(batch, at: now)
            if left == 0 { (ends, left) = (ends + [period / 4], count) }
        }
        return ends
    }

    @Test("it reads 1 MiB a second whatever the size of the items, and then rests")
    func rate() {
        // The rest takes 144 seconds.
        #expect(passes(count: 30, bytes: 1 << 20, seconds: 220) == [29, 202])
        #expect(passes(count: 100, bytes: 300 << 10, seconds: 100) == [29])
    }

    @Test("it reads much data fast enough to finish in five days")
    func muchData() {
        var scrub = Scrub(idleTime: .seconds(60))
        let bytes = (5 * 86_400 * 4) << 20
        #expect(scrub.nextStep(storedBytes: bytes, at: .zero) == .read(bytes: 1 << 20))
    }

    @Test("a verification begins again at the first item, and tells whether it has skipped damage")
    func verification() {
        var scrub = Scrub(idleTime: .seconds(60))
        scrub.verify()
        #expect(scrub.nextStep(storedBytes: 1, at: .zero) == .rewind)
        scrub.onRead(Scrub.Batch(), at: .zero)
        #expect(scrub.nextStep(storedBytes: 1, at: .zero) == .read(bytes: 4 << 20))
        #expect(scrub.nextStep(storedBytes: 1, at: .zero) == nil)
        var batch = Scrub.Batch()
        (batch.isLast, batch.hasSkippedDamage) = (true, true)
        scrub.onRead(batch, at: .zero)
        #expect(scrub.verifiedCount == nil && !scrub.isExhaustive)
    }
}
