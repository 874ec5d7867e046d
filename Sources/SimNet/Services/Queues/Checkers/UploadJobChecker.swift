/// Each finished upload gets exactly one job from a source that follows uploads, or else is covered by
/// a gap.
///
/// At the end, the jobs that workers have seen and those still in the queue must add up to the images
/// that became complete while the source existed.
package struct UploadJobChecker: QueueHistoryChecker {
    package static let name = "upload-jobs"
    /// How many uploads were checked.
    package private(set) var exercised = 0

    private struct Upload: Sendable {
        let room: UniqueID?
        let length: UInt64
        /// A delayed command may create a removed image again.
        var completions = 0
    }

    package var pendingRequests: [OperationID: [QueueRequest]] = [:]
    private var index = LogIndex.zero
    /// The complete images at `index`; nil until the source exists.
    private var complete: Set<String>?
    private var uploads = OrderedMap<TextKey, Upload>()
    private var jobs = OrderedMap<UInt64, SourceJob>()
    private var hasLostJobs = false

    package init() {}

    package static func covers(_ queue: String) -> Bool { queue == UploadJobWorkload.queue }

    package mutating func stepped(_ id: NodeID, _ node: Node) {
        guard node.base.state.services.followsRooms,
            node.base.state.applied.index > index,
            Self.source(in: node.state) != nil
        else { return }
        index = node.state.applied.index
        let images = node.state.images.table.values.filter(\.value.isComplete)
        for (key, image) in images where complete?.contains(key.text) == false {
            uploads.update(key, default: Upload(room: image.room, length: image.length)) {
                $0.completions += 1
            }
        }
        complete = Set(images.map(\.key.text))
    }

    package mutating func lost(jobs: [UInt64]) { hasLostJobs = true }

    package mutating func began(_ request: QueueRequest) {}

    package mutating func ended(
        _ request: QueueRequest, _ answer: QueueAnswer?, _ client: ClientID, at now: Instant
    ) {
        guard case .received(let deliveries)? = answer else { return }
        for delivery in deliveries { jobs[delivery.receipt.message] = SourceJob(delivery.body) }
    }

    package mutating func finished(_ state: ReplicatedState) throws(Violation) {
        // Nothing tells which upload a lost job was about. `ModelChecker` knows.
        guard let source = Self.source(in: state), !hasLostJobs else { return }
        for job in state.jobs(in: UploadJobWorkload.queue) { jobs[job.id] = SourceJob(job.body) }
        var skipped: [String: Int] = [:]
        for (_, job) in jobs where job["kind"] == "gap" {
            skipped[job["room_id"], default: 0] += Int(job["skipped"]) ?? 0
        }
        var roomsWithoutJob: [String] = []
        for (id, upload) in uploads {
            exercised += 1
            let room = upload.room?.description ?? "null"
            let own = jobs.map(\.value).filter { $0["image_id"] == id.text }
            // An empty image may be removed and created again within one step.
            try Self.require(
                own.count <= upload.completions || upload.length == 0,
                "the image \(id.text) has \(own.count) jobs")
            try Self.require(
                own.allSatisfy { $0["room_id"] == room && $0["length"] == "\(upload.length)" },
                "the image \(id.text) is \(upload), and has the jobs \(own)")
            guard own.isEmpty else { continue }
            skipped[room, default: 0] -= 1
            if skipped[room] == -1 { roomsWithoutJob.append(room) }
        }
        // Each gap job that the source still owes excuses one room.
        try Self.require(
            roomsWithoutJob.count <= source.gaps,
            "uploads to the rooms \(roomsWithoutJob) have neither a job nor a gap")
    }

    private static func source(in state: ReplicatedState) -> JobSource? {
        state.source(UploadJobWorkload.source, of: UploadJobWorkload.queue)
    }
}
