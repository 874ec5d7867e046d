// swift-tools-version: 6.2
import PackageDescription

// A separate package, because `swift test` builds all targets, and this one needs libuv.
let package = Package(
    name: "commit-host",
    platforms: [.macOS(.v15)],
    dependencies: [
        .package(name: "two-phase-commit", path: ".."),
        .package(name: "parley", path: "../../.."),
    ],
    targets: [
        .executableTarget(
            name: "commit-host",
            dependencies: [
                .product(name: "TwoPhaseCommit", package: "two-phase-commit"),
                .product(name: "ParleyLiveHost", package: "parley"),
            ],
            path: "Sources")
    ]
)
