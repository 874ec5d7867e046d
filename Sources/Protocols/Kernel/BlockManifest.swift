/// The chunks of a snapshot that name the `DataBlock`s which it refers to.
///
/// They come last. Their size tells them from the shared blocks, which also follow the stream.
package enum BlockManifest {
    /// The first byte of a snapshot's stream.
    package static let streamVersion: UInt8 = 6
    /// The size of the smallest shared block. Chunks of the manifest are smaller.
    package static let minSharedBytes = 8 << 10
    package static let namesPerChunk = (minSharedBytes - 1) / BlockName.encodedSize

    /// The number of chunks of the stream, given the first one.
    package static func streamChunkCount(firstChunk: [UInt8]) -> Int {
        var header = ByteReader(firstChunk)
        guard (try? header.byte()) == streamVersion,
            let length = try? header.fixed64(), length > 0
        else { return .max }
        return Int((length - 1) / UInt64(maximumSnapshotChunk)) + 1
    }

    /// The names in a chunk that follows the stream; nil if it is not part of the manifest.
    package static func names(in chunk: [UInt8]) -> [BlockName]? {
        guard (1..<minSharedBytes).contains(chunk.count) else { return nil }
        var reader = ByteReader(chunk)
        var names = [BlockName]()
        while !reader.isAtEnd {
            guard let name = try? BlockName(from: &reader) else { return nil }
            names.append(name)
        }
        return names
    }

    /// All names in a snapshot of `count` chunks; nil if one of those is unreadable.
    package static func names(inChunks count: Int, _ chunk: (Int) -> [UInt8]?) -> [BlockName]? {
        guard count > 0 else { return [] }
        guard let streamChunks = chunk(0).map(streamChunkCount) else { return nil }
        var found: [BlockName] = []
        for number in (min(streamChunks, count)..<count).reversed() {
            guard let bytes = chunk(number) else { return nil }
            guard let names = names(in: bytes) else { break }
            found += names
        }
        return found
    }
}
