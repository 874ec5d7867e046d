/// The periodic comparison of the pack files with their index; see `BlockRequest.survey`.
struct BlockSurvey: Equatable, Sendable {
    /// When the survey continues; nil while the driver is at it.
    fileprivate var dueAt: Instant? = .zero
    /// The space in the packs that belongs to no block, and that no snapshot would free.
    fileprivate var deadBytes = 0

    fileprivate static let interval = Interval.seconds(1)

    /// The measurement, with dead space counted as if another program had taken it.
    func excludingDeadSpace(_ measured: DiskUsage) -> DiskUsage {
        var usage = measured
        usage.files = max(usage.files - deadBytes, 0)
        return usage
    }
}

extension NodeStorage {
    mutating func surveyBlocksIfDue() {
        // The budget also needs the dead space of packs that only an old snapshot uses.
        guard let time = survey.dueAt, time <= now,
            summary.blocks.stored > 0 || disk.usage != nil
        else { return }
        survey.dueAt = nil
        emit(.disk(.blocks(.survey(room: max(roomForBlocks, 0)))))
    }

    mutating func onSurveyed(damaged: [BlockName], deadBytes: Int, _ state: some StoredState) {
        survey.dueAt = now + BlockSurvey.interval
        survey.deadBytes = min(max(deadBytes, 0), DiskUsage.maxBytes)
        reportDamage(damaged, state)
    }
}
