import Protocols
import Testing

@Suite("Blocks of the in-memory log")
struct RaftLogBlockTests {
    @Test("a log of many blocks behaves like a plain array", arguments: 1...8)
    func model(seed: UInt64) {
        var prng = Prng(seed: seed)
        var log = RaftLog()
        var start = SnapshotPoint.zero
        var entries: [Entry] = []
        for _ in 0..<400 {
            let last = entries.last?.index ?? start.index
            switch prng.below(8) {
            case 0:
                let index = start.index + prng.int(in: 1..<entries.count + 2)
                log.truncate(from: index)
                entries.removeAll { $0.index >= index }
            case 1...2 where !entries.isEmpty:
                let entry = entries[prng.int(in: 0..<entries.count)]
                log.compact(through: entry.index)
                start = SnapshotPoint(index: entry.index, term: entry.term)
                entries.removeAll { $0.index <= entry.index }
            default:
                for offset in 1...prng.int(in: 1..<200) {
                    let entry = Entry(
                        index: last + offset, term: Term(1), stamp: .zero, kind: .command,
                        payload: Array(repeating: 1, count: prng.int(in: 0..<9)))
                    log.append(entry)
                    entries.append(entry)
                }
            }
            #expect(log.start == start)
            #expect(log.lastIndex == entries.last?.index ?? start.index)
            #expect(log.byteCount == entries.reduce(0) { $0 + $1.size })
            #expect(log.slice(from: log.firstIndex, maximumBytes: .max) == entries)
            #expect(log.entry(at: start.index) == nil && log.entry(at: log.lastIndex.next) == nil)
            #expect(log == RaftLog(start: start, entries: entries))
        }
    }
}
