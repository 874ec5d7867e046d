// swift-tools-version: 6.0
import PackageDescription

let package = Package(
    name: "parley-client",
    products: [.library(name: "ParleyClient", targets: ["ParleyClient"])],
    targets: [
        .target(name: "CParleyClient", linkerSettings: [.linkedLibrary("curl")]),
        .target(name: "ParleyClient", dependencies: ["CParleyClient"]),
    ]
)
