// What `parley doctor` says about refused requests and skipped events.
extension DoctorCommand.Report {
    /// Older refusals are only in the metrics.
    private static let recentSeconds: Int64 = 300

    func warnAboutRefusals(at node: String, _ metrics: JSONReader) {
        metrics.forEach("refusals") {
            guard let name = metrics.string("limit"), let total = metrics.int64("total"),
                let age = metrics.int64("seconds_ago"), age < Self.recentSeconds
            else { return true }
            // A newer node may have limits that this program does not know.
            let advice = Limit(rawValue: name).map { "\($0.info.cause). \($0.info.remedy)" }
            let subject = metrics.string("queue").map { "a worker of queue \($0)" } ?? "a request"
            warn(
                "\(node) refused \(subject) \(age) s ago for the limit \(name) (\(total) since its start)",
                advice ?? "")
            return true
        }
    }

    func warnAboutSources(_ metrics: JSONReader) {
        metrics.forEach("skipping_sources") {
            guard let queue = metrics.string("queue"), let source = metrics.string("source") else {
                return true
            }
            let remedy =
                switch metrics.string("reason") {
                case "suspended":
                    "Its creator is revoked. Define it again with another token, or delete it."
                case "cluster_full": "The cluster is nearly full. Start workers, or delete data."
                case "burst":
                    "A burst exceeded the source's limit or the free memory. Add workers, or raise that limit or STATE_LIMIT."
                default:
                    "Its queue has reached the source's limit. Start workers, retry or purge the dead letters, or raise that limit."
                }
            warn(
                "the source \(source) of queue \(queue) skips events (\(metrics.int64("skipped") ?? 0) so far)",
                remedy)
            return true
        }
    }
}
