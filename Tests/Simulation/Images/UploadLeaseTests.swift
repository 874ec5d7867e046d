import Protocols
import Testing

@testable import SimulationSupport

@Suite struct UploadLeaseTests {
    @Test("only the holder of the latest upload lease adds pieces")
    func supersededLease() throws {
        var log = ServiceLog<Images>()
        // This log has no members, whose majority later versions would ask for.
        log.version = 7
        _ = log.apply(.appoint(node(1)))
        let new = NewImage(length: 100, name: "a.png", metadata: "", at: WallTime(milliseconds: 0))
        #expect(log.apply(.make(new)) == .made)
        func take() -> UploadLease? {
            if case .taken(let lease)? = log.apply(.take) { lease } else { nil }
        }
        func add(under lease: UploadLease) -> ImageAnswer? {
            let piece = ImagePiece(length: 40, hash: Array(repeating: 0, count: 32))
            return log.apply(
                .add(
                    AddedPieces(
                        start: lease.start, pieces: [piece], holders: [node(1)],
                        lease: lease.number, epoch: lease.epoch)))
        }
        let (first, second) = (try #require(take()), try #require(take()))
        #expect(add(under: first) == .superseded)
        #expect(add(under: second) == .added(40))
    }
}
