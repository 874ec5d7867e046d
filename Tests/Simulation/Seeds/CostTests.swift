import Foundation
import SimNet
import TestTiers
import Testing

@Suite(.long) struct CostTests {
    @Test("latency and costs are within a tenth of the committed table")
    func costsAreUnchanged() throws {
        let file = URL(fileURLWithPath: #filePath).appendingPathComponent("../../Costs.txt")
        let text = try String(contentsOf: file.standardized, encoding: .utf8)
        let table = try CostTable()
        #expect(
            table.differences(from: text) == [],
            "after a deliberate change: parley-sim costs > Tests/Simulation/Costs.txt")

        let wrong = table.lines.filter { !$0.hasPrefix("idle") } + ["idle 0 0 0 1 x 0 0 0"]
        let found = table.differences(from: wrong.joined(separator: "\r\n"))
        #expect(found.contains { $0.hasPrefix("idle: messages is") })
        #expect(found.allSatisfy { $0.hasPrefix("idle: ") })
    }
}
