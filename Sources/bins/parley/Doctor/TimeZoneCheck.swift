import LiveCodecs
import Protocols

/// The check of `parley doctor` that all nodes have the same rules for the zones of schedules.
struct TimeZoneCheck {
    private var nodesWithoutDatabase: [String] = []
    /// By zone. `rules` is a fingerprint, or nil if the node has no valid file.
    private var zones: [String: [(node: String, rules: String?)]] = [:]

    /// Takes a node's response to `GET /cluster`.
    mutating func add(_ node: String, _ response: HTTPResponse) {
        let status = JSONObject(response.body)
        if status.cell("has_tzdata") == "false" { nodesWithoutDatabase.append(node) }
        for zone in status.objects("time_zones") {
            zones[zone.cell("name"), default: []].append((node, zone.string("rules")))
        }
    }

    func finish(_ report: DoctorCommand.Report) {
        for node in nodesWithoutDatabase {
            report.warn(
                "\(node) has no time zone database",
                "It refuses schedules that name a time zone. Install tzdata, or set TZDIR.")
        }
        let remedy = "Install the same tzdata on all nodes. They notice it within ten minutes."
        for (zone, nodes) in zones.sorted(by: { $0.key < $1.key }) {
            for (node, rules) in nodes where rules == nil && !nodesWithoutDatabase.contains(node) {
                report.warn("\(node) has no valid file for the time zone \(zone)", remedy)
            }
            let known = nodes.filter { $0.rules != nil }
            guard let other = known.first(where: { $0.rules != known[0].rules }) else { continue }
            report.warn(
                "\(known[0].node) and \(other.node) have different rules for the time zone \(zone)",
                remedy)
        }
    }
}
