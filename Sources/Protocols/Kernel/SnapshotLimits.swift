/// The longest chunk of a snapshot, in bytes.
public let maximumSnapshotChunk = 256 * 1024
