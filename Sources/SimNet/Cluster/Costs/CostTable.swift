/// The latency and the costs of fixed runs without faults, on three nodes with production's limits.
///
/// No seed is judged by these, because it draws its limits and faults. The latency is the mean of
/// the requests that do not ask to wait. Refusals are the errors after which a client would retry.
package struct CostTable {
    /// Each run's name, and its lines of a scenario.
    private static let runs: [(name: String, settings: String)] = [
        ("idle", ""),
        ("chat", "crowd 60"),
        ("rooms", "focus guests"),
        ("locks", "focus lock"),
        ("queues", "focus queue"),
        ("cache", "focus cache"),
        ("images", "focus image"),
        (
            "backlog",
            "focus register; backlog-jobs 65536; block-cache 4096; job-block 64; snapshot-log 65536"
        ),
        ("cold-rooms", "crowd 20; block-cache 1; block-idle 100ms"),
        ("small-window", "focus register; inflight-bytes 2048"),
        (
            "transfers",
            "focus register; 10 transfer to node2; 20 transfer to node3; 30 transfer to node1"
        ),
    ]

    /// A heading, and one line for each run.
    package let lines: [String]

    /// Performs all runs. Throws if one of them fails.
    package init() throws(Violation) {
        var rows = [["run"] + CostMeter.columns]
        for (name, settings) in Self.runs {
            var world = Self.scenario(settings).world()
            world.costs = CostMeter()
            while world.phase == .chaos, world.advance() {}
            rows.append([name] + (world.costs?.values ?? []).map { "\($0)" })
            if case let verdict = world.run().verdict, verdict != .held {
                throw Violation(CalmChecker.name, "the run '\(name)' fails: \(verdict)")
            }
        }
        lines = rows.map { row in
            func padding(_ cell: String) -> String {
                String(repeating: " ", count: max(1, 13 - cell.count))
            }
            return row[0] + padding(row[0]) + row.dropFirst().map { padding($0) + $0 }.joined()
        }
    }

    private static func scenario(_ settings: String) -> Scenario {
        var production = Scenario()
        production.options.state = StateLimits()
        production.options.raft = .production
        production.options.limits = .production
        production.options.reportsPauses = true
        let clients = settings.isEmpty ? [] : ["clients all"]
        // Which node leads would otherwise change with the code, and with it the latency.
        let lines =
            ["for 70s"] + clients + settings.split(separator: ";").map(String.init)
            + ["0 candidates node1 for 3s"]
        do {
            return try Scenario.parse(lines.joined(separator: "\n"), startingFrom: production)
        } catch {
            preconditionFailure("\(settings): \(error)")
        }
    }

    /// The figures that differ from those in the text of an earlier table by more than a tenth.
    package func differences(from text: String) -> [String] {
        let earlier = text.split(whereSeparator: \.isNewline).map { $0.split(separator: " ") }
        return lines.dropFirst().flatMap { line -> [String] in
            let cells = line.split(separator: " ")
            guard let known = earlier.first(where: { $0.first == cells[0] }),
                known.count == cells.count
            else { return ["\(cells[0]): the table has no such row"] }
            return cells.indices.dropFirst().compactMap { column in
                if let old = Int32(known[column]).map(Int.init), let new = Int(cells[column]),
                    abs(new - old) * 10 <= old
                {
                    return nil
                }
                return
                    "\(cells[0]): \(CostMeter.columns[column - 1]) is \(cells[column]) instead of \(known[column])"
            }
        }
    }
}
