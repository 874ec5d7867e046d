// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "two-phase-commit",
    platforms: [.macOS(.v15)],
    products: [.library(name: "TwoPhaseCommit", targets: ["TwoPhaseCommit"])],
    dependencies: [.package(name: "parley", path: "../..")],
    targets: [
        .target(
            name: "TwoPhaseCommit",
            dependencies: [.product(name: "ParleyHost", package: "parley")]),
        .testTarget(
            name: "TwoPhaseCommitTests",
            dependencies: ["TwoPhaseCommit", .product(name: "ParleySimulation", package: "parley")]),
    ]
)
