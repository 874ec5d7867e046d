/// The maximum size of a snapshot chunk, in bytes.
public let maximumSnapshotChunk = 256 * 1024
