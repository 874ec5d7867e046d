import Testing

/// A Swift module, as `Package.swift` declares it on one line.
struct Module {
    let name: String
    let directories: [String]
    let isPure: Bool
    /// Excludes C modules.
    let dependencies: [String]

    static let all: [Module] = TidyPackage.content(of: "Package.swift").split(separator: "\n")
        .compactMap { line in
            let isPure = line.hasPrefix("    pure(\"")
            guard isPure || line.hasPrefix("    live(\"") else { return nil }
            let parts = line.split(separator: "\"").map(String.init)
            let uses = parts.count > 6 ? parts[5].split(separator: " ").map(String.init) : []
            let services = parts.count > 8 ? parts[7].split(separator: " ") : []
            let tree = parts[3].prefix { $0 != "/" }
            let folders = [parts[3]] + services.map { "\(tree)/Services/\($0)" }
            return Module(
                name: parts[1], directories: folders.map { "Sources/" + $0 }, isPure: isPure,
                dependencies: uses.filter {
                    !($0.first == "C" && $0.dropFirst().first!.isUppercase)
                })
        }

    static func named(_ name: String) -> Module? { all.first { $0.name == name } }

    /// The transitive dependencies.
    var closure: Set<String> {
        dependencies.reduce(Set(dependencies)) { $0.union(Module.named($1)?.closure ?? []) }
    }
}

@Suite struct ModuleTests {
    @Test("a pure module depends only on pure modules")
    func purity() {
        #expect(Module.all.count > 30)
        for module in Module.all where module.isPure {
            #expect(
                module.dependencies.allSatisfy { Module.named($0)?.isPure == true },
                "\(module.name)")
        }
    }

    @Test("every source file of the pure folders is in a pure module")
    func folders() {
        let directories = Module.all.filter(\.isPure).flatMap(\.directories).map { $0 + "/" }
        let files = ["Sources/Protocols", "Sources/SimNet"].flatMap { TidyPackage.files(below: $0) }
        #expect(files.filter { file in !directories.contains { file.hasPrefix($0) } } == [])
    }

    @Test(
        "a change to a service does not recompile the base, the agents or the exhaustive search",
        arguments: [
            "ParleyNodeBase", "ParleyChatAgent", "ParleyImageAgent", "SimExplore", "LiveLoop",
        ])
    func services(module: String) throws {
        let closure = try #require(Module.named(module)).closure
        #expect(closure.contains("ParleyKernel"))
        #expect(closure.isDisjoint(with: ["ParleyLocks", "ParleyQueues", "ParleyCache"]))
    }
}
