import Foundation
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    /// Programs outside this repository use `Protocols` and `SimNet` as they were at some commit.
    @Suite("published libraries", .long)
    struct PublishedLibraries {
        /// Runs a script in the directory of the build's products.
        private func run(_ script: String) throws -> (end: ProcessEnd, text: String) {
            let tests = try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
            let products = tests.split(separator: "/").dropLast().map { "/\($0)" }
            var environment = ProcessInfo.processInfo.environment
            environment["MODULES"] = products.joined() + "/Modules"
            return try runToEnd(
                "/bin/bash", ["-c", "cd '\(products.joined())' && \(script)"], environment,
                within: 120)
        }

        @Test("a program that was written for an earlier commit compiles and works")
        func programs() throws {
            let programs = package + "/Tests/Promises/Programs"
            let manifest = try String(contentsOfFile: package + "/Package.swift", encoding: .utf8)
            let modules = manifest.matches(of: /\n    pure\("(\w+)"/).map(\.1).joined(
                separator: "|")
            // The build directory also keeps the objects of files that were renamed.
            let objects =
                "$(grep -oE '/(\(modules))[.]build/.*[.]o' parleyPackageTests.product/Objects.LinkFileList | cut -c2-)"
            let directory = TemporaryDirectory()
            for commit in names(in: programs, prefix: "") {
                let (end, output) = try run(
                    """
                    swiftc -swift-version 6 -I Modules -o '\(directory.path)/program' \
                    '\(programs)/\(commit)'/*.swift \(objects) &&
                    '\(directory.path)/program'
                    """)
                #expect(end == .exited(0), "written for \(commit): \(output)")
            }
        }

        @Test("every declaration in Tests/Promises/API.txt still exists")
        func symbols() throws {
            let (end, output) = try run("python3 '\(package)/scripts/release/api' check")
            #expect(end == .exited(0), "\(output)")
        }
    }
}
