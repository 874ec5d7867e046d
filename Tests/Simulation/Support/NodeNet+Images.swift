import Protocols
import SimNet

@testable import SimWorld

extension NodeNet {
    /// Every test image has these bytes, in two pieces.
    static let imageBytes: [UInt8] = (0..<100).map { UInt8($0) }

    /// Uploads images through node 1, and waits until all nodes have them.
    mutating func storeImages(_ ids: [String]) {
        let client = connectClient(1)
        let new = NewImage(length: 100, name: "a.png", metadata: "", at: WallTime(milliseconds: 0))
        for id in ids {
            _ = send(1, client, .service(.image(id, .make(new)), request: nil), for: 10)
            _ = send(1, client, .images(.append(id: id, at: 0, hasChecksum: false)), for: 10)
            for range in [0..<50, 50..<100] {
                let bytes = Array(Self.imageBytes[range])
                _ = send(1, client, .images(.piece(bytes, hash: imageHash(of: bytes))), for: 10)
            }
            _ = send(1, client, .images(.finish), for: 10)
        }
        run(1_000)
    }

    mutating func damageImage(_ id: String, at offset: Int = 0, on damaged: [UInt32]) {
        for node in damaged { images[Int(node) - 1].damage(TextKey(id), at: offset) }
    }

    func hasIntactImage(_ id: String, on holders: [UInt32]) -> Bool {
        holders.allSatisfy { images[Int($0) - 1].files[TextKey(id)] == Self.imageBytes }
    }

    /// Cuts a node off, and lets the others notice that.
    mutating func disconnect(_ id: UInt32) {
        isolate(id)
        for other in UInt32(1)...UInt32(nodes.count) where other != id {
            step(other, .peerDown(nodeIDs[Int(id) - 1]))
        }
    }
}
