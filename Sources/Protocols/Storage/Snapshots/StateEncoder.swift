/// Encodes a copy of the state incrementally, while the live state continues to change.
///
/// The copy shares all blocks with the live state, so that holding it costs little: the first write
/// to a block copies that one block.
package struct StateEncoder: Sendable {
    /// The last entry that the snapshot includes.
    package let point: SnapshotPoint
    private var writer = SnapshotWriter()
    /// What is still to be written.
    private var parts: any SnapshotParts

    package init(
        at point: SnapshotPoint, _ parts: some SnapshotParts, header: (inout SnapshotWriter) -> Void
    ) {
        self.point = point
        self.parts = parts
        header(&writer)
    }

    /// About how much is written so far, in bytes.
    package var work: Int { writer.work }

    /// Encodes about `work` bytes. Returns true when everything is written.
    package mutating func encode(for work: Int) -> Bool {
        let end = work < .max - writer.work ? writer.work + work : .max
        while writer.work < end {
            if !parts.writeNext(to: &writer) { return true }
        }
        return false
    }

    /// See `SnapshotWriter.takeChunks`.
    package mutating func takeChunks() -> [[UInt8]] { writer.takeChunks() }

    /// How many of the last chunks are the `BlockManifest`.
    var manifestChunkCount: Int { writer.manifestChunkCount }

    /// The chunks, once everything is written.
    package consuming func finish() -> [[UInt8]] { writer.finish() }
}

extension StateEncoder: Equatable {
    /// The point determines the state, so comparing point and progress is enough.
    package static func == (a: StateEncoder, b: StateEncoder) -> Bool {
        a.point == b.point && a.work == b.work
    }
}
