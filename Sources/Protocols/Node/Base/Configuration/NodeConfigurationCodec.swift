// Names services: it lists each field of `NodeConfiguration`.

/// The binary encoding of a node's configuration.
extension NodeConfiguration {
    /// Any change other than a new field at the end of a `FieldGroup` requires a new version.
    static let formatVersion: UInt8 = 8
    static let maximumMembers = 1_024
    /// Precedes `access` if `followsAccessRecord` is set. It is no `AccessMode`.
    private static let followsRecordMarker: UInt8 = 0x40
    /// The same for `bootRecord`.
    private static let bootRecordMarker: UInt8 = 0x48

    package func write(to writer: inout ByteWriter) {
        writer.write(kind: NodeConfiguration.formatVersion, id, members, incarnation, address, boot)
        writer.write(fixed64: seed)
        raft.write(to: &writer)
        state.write(to: &writer)
        limits.write(to: &writer)
        writer.write(fields: federation.name, federation.peers)
        federation.write(to: &writer)
        writer.write(fields: versions.lowerBound, versions.upperBound, hasImages)
        if let bootRecord {
            writer.write(kind: Self.bootRecordMarker, bootRecord.claimed, bootRecord.isOutdated)
        }
        if followsAccessRecord { writer.write(byte: Self.followsRecordMarker) }
        writer.write(fields: access)
    }

    /// Rejects a configuration from which no node could be created.
    package init(from reader: inout ByteReader) throws(DecodeError) {
        guard try reader.byte() == NodeConfiguration.formatVersion else { throw .malformed }
        let id: NodeID = try reader.read()
        let members: [NodeID] = try reader.ascending(limit: NodeConfiguration.maximumMembers)
        guard members.contains(id) else { throw .malformed }
        let incarnation: Incarnation = try reader.read()
        let address = try reader.string()
        self.init(
            id: id, members: members, incarnation: incarnation, boot: Boot(try reader.number()),
            seed: try reader.fixed64())
        self.address = address
        try raft.read(from: &reader)
        try state.read(from: &reader)
        try limits.read(from: &reader)
        guard limits.snapshotPartBytes > 0, limits.checkpointEntries > 0 else { throw .malformed }
        federation.name = try reader.read()
        federation.peers = try reader.ascending(limit: NodeConfiguration.maximumMembers)
        try federation.read(from: &reader)
        let oldest: UInt32 = try reader.read()
        let newest: UInt32 = try reader.read()
        guard oldest <= newest else { throw .malformed }
        versions = oldest...newest
        hasImages = try reader.read()
        var ahead = reader
        if try ahead.byte() == Self.bootRecordMarker {
            reader = ahead
            bootRecord = BootRecord(claimed: try reader.read(), isOutdated: try reader.read())
        }
        ahead = reader
        followsAccessRecord = try ahead.byte() == Self.followsRecordMarker
        if followsAccessRecord { reader = ahead }
        access = try reader.read()
    }
}

/// A part of the configuration that is encoded from a list of its fields.
protocol FieldGroup {
    /// The fields in encoding order. Add new ones at the end: older recordings lack them, and they
    /// then keep their defaults.
    static var fields: [PartialKeyPath<Self>] { get }
}

extension RaftConfiguration: FieldGroup {
    static var fields: [PartialKeyPath<Self>] {
        [
            \.heartbeat, \.electionLower, \.electionUpper, \.readLease, \.diskStall,
            \.inflightCount, \.inflightBytes, \.appendBytes, \.uncommittedBytes, \.trailingBytes,
            \.acknowledgesCommits,
        ]
    }
}

extension StateLimits: FieldGroup {
    static var fields: [PartialKeyPath<Self>] {
        [
            \.historyCount, \.historyBytes, \.historyAge, \.historyBlockBytes, \.nodeSessionLife,
            \.clientSessionLife, \.messageKeyLife, \.messageKeyCount, \.outcomesPerSession,
            \.clientSessions, \.outboxItems,
            \.expiriesPerEntry, \.lockOwnersPerAnswer, \.lockOwnersPerQuery, \.locksPerPage,
            \.cacheKeysPerPage, \.registerBlockBytes, \.idempotencyKeyLife, \.idempotencyKeyCount,
            \.lateAnswerLife, \.lateAnswerBytes, \.lateAnswerTotalBytes,
            \.uploadExpiry,
            \.imagesPerPage,
            \.queueWorkPerEntry, \.deduplicationWindow, \.idleQueueLife, \.scheduleGrace,
            \.workPerEntry, \.jobBlockBytes, \.itemsPerSlice,
            \.scheduledJobLimit, \.cacheRemovals, \.keysPerPrefixPage, \.valueBytesPerAnswer,
            \.recentResultLife, \.recentResultBytes,
        ]
    }
}

extension NodeLimits: FieldGroup {
    static var fields: [PartialKeyPath<Self>] {
        [
            \.requestTimeout, \.proposalRetry, \.pendingRequests, \.pendingBytes, \.clientBacklog,
            \.snapshotLogBytes, \.snapshotPartBytes, \.stateBytes, \.applyBatch, \.joinHistory,
            \.history, \.checkpointEntries, \.upgradeDelay, \.inactivityTimeout, \.cleanupInterval,
            \.drainSpan, \.rateLimit, \.rateBurst, \.roomLimit, \.memberLimit, \.imageBytes,
            \.imageQuota, \.callerRate, \.callerConnections, \.historyBatch, \.historyPerTick,
            \.imageStallTimeout, \.uploadsPerCaller, \.imageCopies, \.imageBatch,
            \.logTailBytes, \.restoreBytes, \.erasureDelay,
            \.commandsPerEntry, \.callerWork, \.blockCacheBytes, \.blockIdleTime, \.workUnit,
            \.lendsSpareWork, \.userRate,
        ]
    }
}

extension FederationConfiguration: FieldGroup {
    static var fields: [PartialKeyPath<Self>] {
        [
            \.heartbeatInterval, \.heartbeatTimeout, \.callTimeout, \.listTimeout, \.voteTimeout,
            \.retryPause,
        ]
    }
}

extension FieldGroup {
    fileprivate func write(to writer: inout ByteWriter) {
        writer.write(count: Self.fields.count)
        for field in Self.fields {
            switch field {
            case let field as KeyPath<Self, Interval>: writer.write(fields: self[keyPath: field])
            case let field as KeyPath<Self, Int>: writer.write(fields: self[keyPath: field])
            case let field as KeyPath<Self, Bool>: writer.write(self[keyPath: field])
            case let field as KeyPath<Self, UInt64>: writer.write(self[keyPath: field])
            case let field as KeyPath<Self, HistoryLimits?>:
                writer.write(fields: self[keyPath: field])
            default: preconditionFailure("\(field) has no encoding")
            }
        }
    }

    fileprivate mutating func read(from reader: inout ByteReader) throws(DecodeError) {
        for field in Self.fields.prefix(try reader.count(limit: Self.fields.count)) {
            switch field {
            case let field as WritableKeyPath<Self, Interval>:
                self[keyPath: field] = try reader.read()
            case let field as WritableKeyPath<Self, Int>:
                self[keyPath: field] = try reader.read()
                guard self[keyPath: field] >= 0 else { throw .malformed }
            case let field as WritableKeyPath<Self, Bool>:
                self[keyPath: field] = try reader.read()
            case let field as WritableKeyPath<Self, UInt64>:
                self[keyPath: field] = try reader.read()
            case let field as WritableKeyPath<Self, HistoryLimits?>:
                self[keyPath: field] = try reader.read()
            default: preconditionFailure("\(field) has no encoding")
            }
        }
    }
}
