import Testing

extension TidyRules {
    private static let serviceWords: Set<String> = [
        "bully", "chat", "federation", "image", "images", "register", "registers", "rooms",
        "upload", "uploads",
    ]
    /// The service kit passes a `RoomChange` to any service.
    private static let kitNames: Set<String> = ["followsRooms"]

    /// Reports these types, and each name that has a service's word in it, such as `imageQuota`.
    static func serviceNames(_ source: TidySource, types: Set<String>) -> [TidyFinding] {
        source.code.indices.flatMap { line in
            source.words(line).map(\.text).filter { name in
                types.contains(name)
                    || !kitNames.contains(name) && !serviceWords.isDisjoint(with: parts(of: name))
            }.map { TidyFinding(path: source.path, line: line + 1, text: "names \($0)") }
        }
    }

    /// The lowercase words of a name in camel case.
    private static func parts(of name: String) -> [String] {
        var text: [UInt8] = []
        for byte in name.utf8 {
            let isCapital = (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte)
            if isCapital { text.append(UInt8(ascii: " ")) }
            text.append(isCapital ? byte | 0x20 : byte)
        }
        return text.split(separator: UInt8(ascii: " ")).map { String(decoding: $0, as: UTF8.self) }
    }

    /// The top-level types that other modules can see.
    static func exportedTypes(_ source: TidySource) -> [String] {
        source.code.indices.compactMap { line in
            let code = source.code[line]
            guard code.hasPrefix("public ") || code.hasPrefix("package ") else { return nil }
            return source.words(line).map(\.text).drop { $0 != "struct" && $0 != "enum" }
                .dropFirst().first
        }
    }
}

extension TidyTests {
    private static let base = "Sources/Protocols/Node/Base"

    /// Besides the readers of old formats. Put a service's logic into its own folder instead of
    /// extending this list.
    private static let filesThatNameServices = [
        // What the base asks of chat and images.
        "NodeBase+ChatReplies", "NodeBase+Explanations", "NodeBase+HistoryLimits",
        "ReplicatedState+Blocks", "ReplicatedState+Chat", "ReplicatedState+Images",
        "ReplicatedState+Storage", "RestoredState",
        // Lists that have cases or fields for them, and the encodings of those lists.
        "ClientRequest", "Exports", "FailureCause", "Limit", "NodeConfiguration",
        "NodeConfigurationCodec", "NodeEffectDigest", "NodeEvent", "NodeEventCodec", "PeerCodec",
        "RequestInfo", "ServiceTable",
    ]

    // The base cannot name the other services, because it does not depend on their modules.
    @Test("only the listed files of the node's base name chat, images or registers, and say why")
    func baseNamesFewServices() {
        let services = ["Chat/State", "Images/State", "Registers"]
            .flatMap { TidyPackage.sources(below: "Sources/Protocols/Services/" + $0) }
        let types = Set(services.flatMap(TidyRules.exportedTypes))
        #expect(types.isSuperset(of: ["ChatRequest", "ImageMessage", "Registers"]))
        var listedCount = 0
        for source in TidyPackage.sources(below: Self.base)
        where !source.path.contains("/OldRules/") {
            let found = TidyRules.serviceNames(source, types: types)
            if Self.filesThatNameServices.contains(where: { source.path.hasSuffix("/\($0).swift") })
            {
                listedCount += 1
                let saysWhy = source.lines.prefix(3).contains { $0.hasPrefix("// Names services:") }
                #expect(saysWhy && !found.isEmpty, "\(source.path)")
            } else {
                #expect(found == [])
            }
        }
        #expect(listedCount == Self.filesThatNameServices.count)
    }

    @Test("a service's name is reported, except in a comment or a string")
    func serviceNamesAreFound() {
        let source = TidySource(
            path: "piece",
            """
            // chat
            let quota = node.imageQuota + "chat".count
            if hasRoom, followsRooms { send(Signal()) }
            """)
        #expect(
            TidyRules.serviceNames(source, types: ["Signal"]).map { "\($0.line) \($0.text)" }
                == ["2 names imageQuota", "3 names Signal"])
    }
}
