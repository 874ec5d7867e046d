/// Precedes the fields that a later cluster version added to a value, if any of them is set. It
/// stands where older cluster versions have a flag or a small tag, so other values keep their bytes.
let addedFieldsMarker: UInt8 = 0x40

extension ByteReader {
    /// Consumes the marker if it comes next.
    mutating func hasAddedFields(_ marker: UInt8 = addedFieldsMarker) -> Bool {
        var ahead = self
        guard (try? ahead.byte()) == marker else { return false }
        self = ahead
        return true
    }
}

extension QueueCommand {
    /// True if the command needs `Queues.provisionalSince`.
    var hasAddedFields: Bool {
        switch self {
        case .receive(let options): options.isProvisional
        case .fail(_, let failure): failure.hasAddedFields
        case .schedule(_, let definition, _, let creator):
            definition.hasAddedFields || definition.timing.usesLastDay
                || creator?.maxHourlyRuns != nil
        case .runSchedule(_, let run): run.hasAddedFields
        default: false
        }
    }

    /// True if the command needs `ClusterFeature.jobBlocks`.
    var hasLargeLimit: Bool {
        if case .send(let new) = self { new.limit > Queues.maxLength } else { false }
    }

    /// True if the command needs `Queues.sourcesSince`.
    var needsSourcesVersion: Bool {
        switch self {
        case .send(let new): new.needsSourcesVersion
        case .giveBack(_, let delay), .refund(_, let delay): delay > Queues.maxDelay
        case .fail(_, let failure): failure.delay ?? .zero > Queues.maxDelay
        case .cancelNamed, .releaseJobs, .putSource, .deleteSource, .runSource: true
        default: false
        }
    }

    /// The command without those added fields that a client can do without, for a cluster below
    /// `Queues.provisionalSince`.
    public var withoutOptionalFields: QueueCommand {
        switch self {
        case .receive(var options):
            options.isProvisional = false
            options.readBlocks = nil
            return .receive(options)
        case .fail(let receipt, var failure):
            failure.worker = nil
            failure.trace = nil
            return .fail(receipt, failure)
        case .schedule(let id, var definition, let firstRun, let creator):
            if definition.isPaused == false { definition.isPaused = nil }
            return .schedule(id, definition, firstRun: firstRun, creator: creator)
        default: return self
        }
    }
}
