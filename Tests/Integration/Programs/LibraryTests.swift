import Foundation
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    /// Programs outside this repository use the host libraries.
    @Suite("published libraries", .long)
    struct PublishedLibraries {
        @Test("every declaration in Tests/Integration/Promises/API.txt still exists")
        func symbols() throws {
            let tests = try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
            let products = tests.split(separator: "/").dropLast().map { "/\($0)" }
            var environment = ProcessInfo.processInfo.environment
            environment["MODULES"] = products.joined() + "/Modules"
            let (end, output) = try runToEnd(
                "/usr/bin/env", ["python3", package + "/scripts/release/api", "check"], environment,
                within: 120)
            #expect(end == .exited(0), "\(output)")
        }
    }
}
