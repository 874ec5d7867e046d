// swift-tools-version: 6.2
import PackageDescription

// These were tried, and rejected:
// - `-Osize`, `-disable-type-layout`, switching off optimizer passes, skipping verification, and
//   one LLVM module for each Swift module: they hardly shorten the build, and some slow down the
//   seeds.
// - `-Ounchecked` removes preconditions.
// - `-enable-cmo-everything` nearly doubles the build, which then fails with duplicate symbols.
// - Without cross-module optimization, unspecialized generics make a step ten times as slow.
// - Leaving cold code unoptimized: it is 8% of the pure modules, and spread over all of them.
// - Profile-guided optimization saves 2% of a node's CPU time, doubles the build, and produces
//   other code each time.
// - With ThinLTO and Swift 6.3.1, the portable node crashes at its start: the generated code uses
//   the register for thrown errors as a pointer.
// - mimalloc and jemalloc save at most 3% of the CPU time.
// - Leaving long tests out of the quick build with `#if`: `make try` could not run them, and
//   `make test` would not notice when one does not compile.

/// What a debug build optimizes (docs/internals/Design.md#builds).
enum DebugBuild {
    /// The pure modules, so that plain `swift test` can run thousands of seeds. Without
    /// optimization, the simulator is about 50 times slower.
    case optimized
    /// The low layers: the kernel, Raft, the log and the simulator's engine. For `make up` and `make test`.
    case quick
    /// Nothing, and there is full debug information. For a debugger.
    case plain
}

let debugBuild: DebugBuild =
    Context.environment["PARLEY_QUICK"] != nil
    ? .quick : Context.environment["PARLEY_TRY"] != nil ? .plain : .optimized

// A package that depends on this one accepts such flags since tools version 6.2.
let wholeModule = ["-wmo", "-disable-batch-mode", "-num-threads", "2"]
// SwiftPM passes -g last, so only an option of the frontend can override it.
let lineTables = ["-Xfrontend", "-gline-tables-only"]

/// The flags for a debug build of a module that seeds or nodes spend much of their time in.
func debugOptimization(_ flags: [String] = [], isLowLayer: Bool = false) -> SwiftSetting {
    let optimization =
        switch debugBuild {
        case .optimized: ["-O"] + lineTables + wholeModule + flags
        case .quick where isLowLayer: ["-O"] + flags
        case .quick, .plain: [String]()
        }
    return .unsafeFlags(optimization, .when(configuration: .debug))
}

// Tests check exclusive access to the variables of a class. In a node that would slow reads by 6 %.
let unchecked: [SwiftSetting] = [
    .unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release))
]

/// The dependencies that are named in a list with spaces.
func targets(_ names: String) -> [Target.Dependency] {
    names.split(separator: " ").map { .target(name: String($0)) }
}

func directDependencies(of target: Target) -> [String] {
    target.dependencies.map {
        guard case .targetItem(let name, _) = $0 else { fatalError("use targets(_:) for \($0)") }
        return name
    }
}

/// The named targets, followed by all that they depend on.
func closure(of roots: [String], in modules: [Target]) -> [String] {
    var names = roots
    var visited = 0
    while visited < names.count {
        let used = modules.filter { $0.name == names[visited] }.flatMap(directDependencies)
        names += used.filter { !names.contains($0) }
        visited += 1
    }
    return names
}

/// The name of a C module is a C and a capitalized word.
func isCModule(_ name: String) -> Bool {
    name.first == "C" && name.prefix(2).allSatisfy(\.isUppercase)
}

/// Where the files of a module are: in its folder, and in `services`, which names subfolders of
/// `Services` in the same tree. That way a service keeps its parts of several modules together.
func location(_ folder: String, services: String) -> (path: String, sources: [String]?) {
    guard !services.isEmpty else { return ("Sources/\(folder)", nil) }
    let parts = folder.split(separator: "/", maxSplits: 1)
    let others = services.split(separator: " ").map { "Services/\($0)" }
    return ("Sources/\(parts[0])", [String(parts[1])] + others)
}

/// A module that uses only the standard library and other pure modules.
/// - Parameters:
///   - inlines: Other modules may inline and specialize this module's functions. Without that, no
///     edit of a function body recompiles another module.
///   - isLowLayer: The quick build optimizes it too.
func pure(
    _ name: String, _ folder: String, uses: String = "", services: String = "",
    inlines: Bool = true, isLowLayer: Bool = false
) -> Target {
    let (path, sources) = location(folder, services: services)
    let flags = [inlines ? "-cross-module-optimization" : "-disable-cmo"]
    return .target(
        name: name, dependencies: targets(uses), path: path, sources: sources,
        swiftSettings: [
            debugOptimization(flags, isLowLayer: isLowLayer),
            .unsafeFlags(flags, .when(configuration: .release)),
        ])
}

/// A file must import a module even to use only its members.
let explicitImports: [SwiftSetting] = [.enableUpcomingFeature("MemberImportVisibility")]

/// A module that may use C libraries and the operating system.
/// - Parameter isHot: The nodes of the tests spend much of their time in it, so `swift test`
///   optimizes it too.
func live(
    _ name: String, _ folder: String, uses: String, services: String = "", isHot: Bool = false
) -> Target {
    let (path, sources) = location(folder, services: services)
    return .target(
        name: name, dependencies: targets(uses), path: path, sources: sources,
        swiftSettings: unchecked + explicitImports + (isHot ? [debugOptimization()] : []))
}

func program(_ name: String, uses: String, exclude: [String] = []) -> Target {
    .executableTarget(
        name: name, dependencies: targets(uses), path: "Sources/bins/\(name)", exclude: exclude,
        swiftSettings: unchecked + explicitImports)
}

/// The tests of one folder: `Simulation/Locks` becomes the module `LocksSimulationTests`.
///
/// The time to expand the macros of Swift Testing grows faster than their number, so test modules
/// are small. Each is compiled by one process, which expands them once. Debug information for the
/// expansions would take a fifth of the time. No test imports a program, because SwiftPM would
/// recompile it whenever the program is linked.
///
/// - Parameter isHot: Its seeds run its code after every step, so it is optimized.
func tests(_ folder: String, uses: String, name: String? = nil, isHot: Bool = false) -> Target {
    var flags = wholeModule + ["-no-emit-module-separately-wmo", "-Xfrontend", "-gnone"]
    if isHot { flags.append("-O") }
    return .testTarget(
        name: name ?? folder.split(separator: "/").reversed().joined() + "Tests",
        dependencies: targets(uses + " TestTiers"), path: "Tests/\(folder)",
        swiftSettings: [.unsafeFlags(debugBuild == .plain ? [] : flags)])
}

/// A C library from a Debian package.
func system(_ name: String, apt: String, pkgConfig: String? = nil) -> Target {
    .systemLibrary(
        name: name, path: "Sources/LiveNet/C/\(name)", pkgConfig: pkgConfig,
        providers: [.apt([apt])])
}

/// A small C or C++ module of our own.
func c(_ name: String, _ path: String, uses: String = "", links: [String] = []) -> Target {
    .target(
        name: name, dependencies: targets(uses), path: path,
        linkerSettings: links.map { .linkedLibrary($0) })
}

// swift-format-ignore
var modules: [Target] = [
    // `Machine`, time, IDs, binary encoding, the JSON writer, collections.
    pure("ParleyKernel", "Protocols/Kernel", isLowLayer: true),
    // `HostMachine`: the contract between a user's machine and its host.
    pure("ParleyHost", "Protocols/UserMachines/HostMachine", uses: "ParleyKernel", isLowLayer: true),
    // Consensus and its messages.
    pure("ParleyRaft", "Protocols/Consensus/Raft", uses: "ParleyKernel", isLowLayer: true),
    // Log and snapshot files, recovery.
    pure("ParleyLog", "Protocols/Consensus/Log", uses: "ParleyRaft", isLowLayer: true),
    // `Replicated`: Raft and its log around a user's state machine.
    pure("ParleyReplication", "Protocols/UserMachines/Replicated", uses: "ParleyHost ParleyLog", isLowLayer: true),
    // HTTP/1.1, WebSocket, the state of a client connection.
    pure("ParleyWeb", "Protocols/Edge/Web", uses: "ParleyKernel"),
    // XML-RPC values.
    pure("ParleyXMLRPC", "Protocols/Edge/XMLRPC", uses: "ParleyKernel"),
    // The `Service` protocol and what services share.
    pure("ParleyServiceKit", "Protocols/Services/Kit", uses: "ParleyKernel"),
    // Locks.
    pure("ParleyLocks", "Protocols/Services/Locks", uses: "ParleyServiceKit", inlines: false),
    // Queues, their schedules, and their copy in Redis.
    pure("ParleyQueues", "Protocols/Services/Queues/State", uses: "ParleyServiceKit", inlines: false),
    // The cache.
    pure("ParleyCache", "Protocols/Services/Cache", uses: "ParleyServiceKit", inlines: false),
    // Rooms, histories, mirrors of federated rooms; chat's requests and replies.
    pure("ParleyChat", "Protocols/Services/Chat/State", uses: "ParleyServiceKit"),
    // The metadata of images; the requests and messages of transfers.
    pure("ParleyImages", "Protocols/Services/Images/State", uses: "ParleyServiceKit"),
    // Compare-and-set registers.
    pure("ParleyRegisters", "Protocols/Services/Registers", uses: "ParleyServiceKit"),
    // Blocks in packs, local snapshots, disk space.
    pure("ParleyStorage", "Protocols/Storage", uses: "ParleyRaft ParleyServiceKit"),
    // Replicated state, sessions, requests, membership, access.
    pure("ParleyNodeBase", "Protocols/Node/Base", uses: "ParleyStorage ParleyChat ParleyImages ParleyRegisters"),
    // Fan-out, presence, federation calls.
    pure("ParleyChatAgent", "Protocols/Services/Chat/Agent", uses: "ParleyNodeBase"),
    // Uploads and their replication.
    pure("ParleyImageAgent", "Protocols/Services/Images/Agent", uses: "ParleyNodeBase"),
    // Schedules, sources, repacking, and room for workers in a full cluster.
    pure("ParleyQueueAgent", "Protocols/Services/Queues/Agent", uses: "ParleyNodeBase ParleyQueues"),
    // `Node`, the list of services, backups, recordings.
    pure("ParleyNode", "Protocols/Node/Assembly", uses: "ParleyLog ParleyChatAgent ParleyImageAgent ParleyQueueAgent ParleyLocks ParleyCache"),
    // A client's requests and responses over HTTP, WebSocket and XML-RPC.
    pure("ParleyEdge", "Protocols/Edge/Conversation", uses: "ParleyNode ParleyWeb ParleyXMLRPC", services: "Chat/Edge Images/Edge"),
    // Re-exports the modules above.
    pure("Protocols", "Protocols/Exports", uses: "ParleyEdge"),

    // The engine: event queue, hosts, links, disks, clocks, fault plans, shrinking, report data.
    pure("SimEngine", "SimNet/Engine", uses: "ParleyKernel", isLowLayer: true),
    // `Simulation`: runs and checks any `HostMachine`.
    pure("SimHost", "SimNet/UserMachines", uses: "SimEngine ParleyHost", isLowLayer: true),
    // The checkers of election, replication and membership.
    pure("SimRaft", "SimNet/Consensus/Checkers", uses: "SimEngine ParleyRaft", isLowLayer: true),
    // Exhaustive search.
    pure("SimExplore", "SimNet/Consensus/Explore", uses: "SimRaft", inlines: false),
    // What the workloads, models and checkers of all services share.
    pure("SimKit", "SimNet/Services/Kit", uses: "SimRaft ParleyNode"),
    // Chat's clients, reference model and checkers.
    pure("SimChat", "SimNet/Services/Chat", uses: "SimKit", inlines: false),
    // The workloads, reference model and checkers of queues.
    pure("SimQueues", "SimNet/Services/Queues", uses: "SimKit", inlines: false),
    // The client, reference model and checkers of images.
    pure("SimImages", "SimNet/Services/Images", uses: "SimKit", inlines: false),
    // The workload, reference model and checker of locks.
    pure("SimLocks", "SimNet/Services/Locks", uses: "SimKit", inlines: false),
    // The cache's workloads, reference model and checkers.
    pure("SimCache", "SimNet/Services/Cache", uses: "SimKit", inlines: false),
    // The workload, reference model and checker of registers.
    pure("SimRegisters", "SimNet/Services/Registers", uses: "SimKit", inlines: false),
    // What spans services: the list of workloads and checkers, `SimClient`, batches, membership.
    pure("SimServices", "SimNet/Services/Combined", uses: "SimChat SimQueues SimImages SimLocks SimCache SimRegisters", inlines: false),
    // The checkers of a node, its disk and access, and the frame of the reference model.
    pure("SimChecks", "SimNet/Checks", uses: "SimChat SimQueues SimImages SimLocks SimCache SimRegisters", inlines: false),
    // `World`: drives Parley's nodes and clients; scenarios.
    pure("SimWorld", "SimNet/Cluster", uses: "SimServices SimChecks Protocols"),
    // Shrinking, branching, federated clusters; re-exports the simulator.
    pure("SimNet", "SimNet/Tools", uses: "SimWorld SimExplore"),
    // Fuzzers for single connections: HTTP, WebSocket, transfers, XML-RPC.
    pure("SimEdge", "SimNet/Fuzzers/Edge", uses: "SimEngine ParleyEdge", inlines: false),
    // Fuzzers for a single node, tokens and pools; the list of all fuzzers.
    pure("SimFuzzers", "SimNet/Fuzzers/Node", uses: "SimWorld SimEdge", inlines: false),

    // JSON parsing, TLS, encryption, compression (simdjson, OpenSSL, zlib).
    live("LiveCodecs", "LiveNet/Codecs", uses: "ParleyWeb CJSON COpenSSL CZlib", isHot: true),
    // Event loop, sockets, files, links between nodes, HTTP and WebSocket clients (libuv).
    live("LiveLoop", "LiveNet/Loop", uses: "LiveCodecs ParleyLog CUV", isHot: true),
    // `LiveHost`: runs any `HostMachine` on libuv.
    live("ParleyLiveHost", "LiveNet/UserMachines/LiveHost", uses: "LiveLoop ParleyHost"),
    // Routes, tokens, chat JSON, XML (Expat); no I/O.
    live("LiveRoutes", "LiveNet/Routes", uses: "LiveCodecs Protocols CExpat", services: "Cache Chat/Routes Images/Routes Locks Queues/Routes Registers"),
    // Servers, storage, settings (hiredis, libcurl).
    live("LiveServer", "LiveNet/Server", uses: "LiveLoop LiveRoutes CRedis CCurl CPage", services: "Chat/Server Images/Server Queues/Server"),
    // `Simulation.run`: reads `SIM_SEED` and writes the report.
    live("ParleySimulation", "LiveNet/UserMachines/SimulationRunner", uses: "SimHost CReport CTrap"),
    // Gives the real codecs to the simulator.
    live("SimCodecs", "LiveNet/SimCodecs", uses: "SimNet LiveRoutes"),

    // Arguments, help and output of the programs.
    live("ProgramKit", "bins/ProgramKit", uses: "ParleyKernel CBuild"),
    // The state and screen of `parley chat`.
    live("TerminalClient", "bins/parley/Terminal", uses: "LiveRoutes"),
    program("parley", uses: "LiveServer TerminalClient ProgramKit CBuild CNcurses COpenSSL", exclude: ["Terminal"]),
    program("parley-node", uses: "LiveServer ProgramKit"),
    program("parley-sim", uses: "SimCodecs SimFuzzers ProgramKit CReport"),
    // The commands of `parley-bench`.
    live("Benchmarks", "bins/parley-bench/Benchmarks", uses: "SimNet SimHost LiveServer ProgramKit"),
    program("parley-bench", uses: "Benchmarks", exclude: ["Benchmarks"]),

    .testTarget(name: "TestTiers", path: "Tests/Simulation/Tiers"),
    tests("Simulation/Support", uses: "SimNet", name: "SimulationSupport"),
    tests("Simulation/Cache", uses: "SimulationSupport"),
    tests("Simulation/Chat", uses: "SimulationSupport LiveRoutes"),
    tests("Simulation/Edge", uses: "SimEdge LiveRoutes"),
    tests("Simulation/Federation", uses: "SimulationSupport LiveRoutes"),
    tests("Simulation/Images", uses: "SimulationSupport SimFuzzers"),
    tests("Simulation/Kernel", uses: "Protocols"),
    tests("Simulation/Locks", uses: "SimulationSupport"),
    tests("Simulation/Members", uses: "SimulationSupport"),
    tests("Simulation/Node", uses: "SimulationSupport SimFuzzers LiveRoutes"),
    tests("Simulation/Queues", uses: "SimulationSupport LiveRoutes"),
    tests("Simulation/Raft", uses: "SimulationSupport SimCodecs"),
    tests("Simulation/Registers", uses: "SimulationSupport"),
    tests("Simulation/Replicated", uses: "ParleySimulation ParleyReplication", isHot: true),
    tests("Simulation/Seeds", uses: "SimCodecs SimFuzzers"),
    tests("Simulation/SimNet", uses: "SimulationSupport SimCodecs SimFuzzers CReport"),
    tests("Simulation/Storage", uses: "ParleyStorage"),
    tests("Simulation/Terminal", uses: "TerminalClient"),
    tests("Simulation/Tidy", uses: "SimNet"),
    tests("Simulation/UserMachines", uses: "SimHost ParleyReplication"),
    tests("Integration/Support", uses: "LiveServer ProgramKit", name: "IntegrationSupport"),
    tests("Integration/Access", uses: "IntegrationSupport COpenSSL"),
    tests("Integration/Chat", uses: "IntegrationSupport"),
    tests("Integration/Cluster", uses: "IntegrationSupport Benchmarks"),
    tests("Integration/Conformance", uses: "IntegrationSupport Benchmarks"),
    tests("Integration/Driver", uses: "IntegrationSupport COpenSSL"),
    tests("Integration/Federation", uses: "IntegrationSupport"),
    tests("Integration/Programs", uses: "IntegrationSupport Benchmarks"),
    tests("Integration/Services", uses: "IntegrationSupport"),
    tests("Integration/UserMachines", uses: "IntegrationSupport ParleySimulation ParleyLiveHost"),

    // Each example is a package of its own, and also part of this one, so that `swift test` runs it.
    .target(name: "TwoPhaseCommit", dependencies: targets("ParleyHost"), path: "examples/two-phase-commit/Sources"),
    .executableTarget(name: "commit-host", dependencies: targets("TwoPhaseCommit ParleyLiveHost"), path: "examples/two-phase-commit/host/Sources"),
    .testTarget(name: "TwoPhaseCommitTests", dependencies: targets("TwoPhaseCommit ParleySimulation"), path: "examples/two-phase-commit/Tests"),
    .target(name: "ReplicatedCounter", dependencies: targets("ParleyReplication"), path: "examples/replicated-counter/Sources/ReplicatedCounter"),
    .executableTarget(name: "counter-host", dependencies: targets("ReplicatedCounter ParleyReplication ParleyLiveHost"), path: "examples/replicated-counter/Sources/counter-host"),
    .testTarget(name: "ReplicatedCounterTests", dependencies: targets("ReplicatedCounter ParleyReplication ParleySimulation"), path: "examples/replicated-counter/Tests"),

    system("CUV", apt: "libuv1-dev", pkgConfig: "libuv"),
    system("COpenSSL", apt: "libssl-dev", pkgConfig: "openssl"),
    system("CExpat", apt: "libexpat1-dev", pkgConfig: "expat"),
    system("CZlib", apt: "zlib1g-dev", pkgConfig: "zlib"),
    system("CRedis", apt: "libhiredis-dev"),
    system("CCurl", apt: "libcurl4-openssl-dev"),
    c("CJSON", "Sources/LiveNet/C/CJSON", links: ["simdjson"]),
    c("CNcurses", "Sources/LiveNet/C/CNcurses", links: ["ncursesw", "tinfo"]),
    // The console and the JavaScript library, which browsers get from a node.
    c("CPage", "Sources/LiveNet/C/CPage"),
    // The page that shows a run of the simulator.
    .target(name: "CReport", path: "Sources/bins/CReport", exclude: ["report.html"]),
    // Prints the seed when a user's machine traps.
    c("CTrap", "Sources/LiveNet/C/CTrap"),
    // The commit for --version.
    .plugin(name: "WriteCommit", capability: .buildTool()),
    .target(name: "CCommit", path: "Sources/bins/CCommit", plugins: ["WriteCommit"]),
    // The version's commit, and the files that `parley cluster init` adapts.
    c("CBuild", "Sources/bins/CBuild", uses: "CCommit"),

    // The client library. clients/swift/Package.swift declares it too, for its own archive.
    c("CParleyClient", "clients/swift/Sources/CParleyClient", links: ["curl"]),
    .target(name: "ParleyClient", dependencies: targets("CParleyClient"), path: "clients/swift/Sources/ParleyClient"),
]

if debugBuild == .quick {
    // `make test-all` builds this program from the library's archive instead.
    modules.append(
        .executableTarget(
            name: "client-scenarios", dependencies: targets("ParleyClient"),
            path: "clients/tests/swift"))
    // One compiler process for each module needs less CPU time than batches of files. SwiftPM needs
    // an index to link the tests, but none of the system's modules.
    let flags = wholeModule + ["-no-emit-module-separately-wmo", "-index-ignore-system-modules"]
    for module in modules where module.type != .system && module.type != .plugin {
        guard !isCModule(module.name) else { continue }
        module.swiftSettings = (module.swiftSettings ?? []) + [.unsafeFlags(flags)]
    }
}

// SwiftPM recompiles a target only if a direct dependency has changed. But a target also contains
// the memory layout of types from indirect ones, and would read the wrong fields after an edit. So
// all become direct, except C modules, whose object files would trigger needless recompilation.
for module in modules {
    let direct = directDependencies(of: module)
    let names = closure(of: direct, in: modules).filter { direct.contains($0) || !isCModule($0) }
    module.dependencies = names.map { .target(name: $0) }
}

// A module with several folders has a whole tree as its path. SwiftPM warns about each file there
// that is neither a source nor excluded, so the folders of the other modules are excluded.
let folders = modules.flatMap { module in
    module.sources?.map { "\(module.path ?? "")/\($0)" } ?? [module.path ?? ""]
}
for module in modules {
    guard let tree = module.path, let sources = module.sources else { continue }
    let inTree = folders.filter { $0.hasPrefix(tree + "/") }
    module.exclude = inTree.map { String($0.dropFirst(tree.count + 1)) }.filter {
        !sources.contains($0)
    }
}

let libraries = [
    "Protocols", "SimNet", "ParleyClient",
    "ParleyHost", "ParleySimulation", "ParleyLiveHost", "ParleyReplication",
]
let programs = ["parley", "parley-node", "parley-sim", "parley-bench"]

// `swift build` builds one product or all. For `make build`, PARLEY_PROGRAMS_ONLY leaves out the
// libraries and examples that no program uses.
let hasOnlyPrograms = Context.environment["PARLEY_PROGRAMS_ONLY"] != nil
let usedByPrograms = closure(of: programs + ["WriteCommit"], in: modules)

let package = Package(
    name: "parley",
    // For `UInt128`. Only the pure modules and `ParleySimulation` are meant to build there.
    platforms: [.macOS(.v15)],
    products: (hasOnlyPrograms ? [] : libraries).map { .library(name: $0, targets: [$0]) }
        + programs.map { .executable(name: $0, targets: [$0]) },
    targets: modules.filter { !hasOnlyPrograms || usedByPrograms.contains($0.name) },
    cxxLanguageStandard: .cxx17
)
