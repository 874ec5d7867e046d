import Foundation
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("the parley-sim executable", .long)
    struct ClusterSimulator {
        private func run(jobs: Int, _ options: String...) throws -> [String: Any] {
            let text = try runToEnd(
                try program("parley-sim"),
                [
                    "run", "--seeds", "0..<20", "--for", "10s", "--json", "--keep-going", "--jobs",
                    "\(jobs)",
                ] + options, within: 120
            ).text
            let object = try JSONSerialization.jsonObject(with: Data(text.utf8))
            return try #require(object as? [String: Any], "\(text)")
        }

        @Test("the same seeds give the same digest in two processes and with any number of jobs")
        func determinism() throws {
            let first = try run(jobs: 1)
            let second = try run(jobs: 1)
            let third = try run(jobs: 2)
            for field in ["digest", "seeds", "failed", "events", "faults", "marks", "checkers"] {
                let values = [first, second, third].map { $0[field] as? NSObject }
                #expect(
                    values[0] != nil && values[0] == values[1] && values[0] == values[2], "\(field)"
                )
            }
            #expect(first["seeds"] as? Int == 20)
            #expect((first["digest"] as? String)?.count == 16)
        }

        @Test("--with runs only the seeds that have all given options")
        func filter() throws {
            let counts = try (1...5).map { nodes in
                try #require(
                    run(jobs: 2, "--seeds", "0..<40", "--with", "swarm,nodes=\(nodes)")["seeds"]
                        as? Int)
            }
            #expect(counts.reduce(0, +) == 40)
            let typo = try runToEnd(
                try program("parley-sim"), ["run", "--with", "tokns"], within: 120)
            #expect(typo.text.contains("--with tokns: found no seed"))
        }
    }
}
