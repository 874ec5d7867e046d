// swift-tools-version: 6.2
import PackageDescription

func parley(_ name: String) -> Target.Dependency { .product(name: name, package: "parley") }

let package = Package(
    name: "replicated-counter",
    platforms: [.macOS(.v15)],
    dependencies: [.package(name: "parley", path: "../..")],
    targets: [
        .target(name: "ReplicatedCounter", dependencies: [parley("ParleyReplication")]),
        .executableTarget(
            name: "counter-host",
            dependencies: [
                "ReplicatedCounter", parley("ParleyReplication"), parley("ParleyLiveHost"),
            ]),
        .testTarget(
            name: "ReplicatedCounterTests",
            dependencies: [
                "ReplicatedCounter", parley("ParleyReplication"), parley("ParleySimulation"),
            ]),
    ]
)

#if !os(Linux)
    // Only the simulation runs elsewhere.
    package.targets.removeAll { $0.name == "counter-host" }
#endif
