import LiveCodecs

/// Detects misspelled names of settings, which would otherwise be ignored silently.
extension Setting {
    /// A warning for each name that looks like a misspelled critical setting. Without its member
    /// list node1 would bootstrap a cluster of its own, and without its key it could not connect
    /// to any peer.
    public static func typoWarnings(about names: some Sequence<String>) -> [String] {
        // Check only critical settings, because other programs have variables such as NODE_IP.
        let critical = [
            "PEERS", "ALL_NODES", "PEER_NODES", "CONFIG_FILE", "CLUSTER_KEY", "ENCRYPTION_KEY",
            "ACCESS", "ACCESS_ISSUERS",
        ]
        return names.sorted().compactMap { typoWarning(about: $0, among: critical) }
    }

    /// A warning if the name is not a setting but looks like a typo of one of `settings`.
    static func typoWarning(about name: String, among settings: [String]) -> String? {
        guard !all.contains(where: { $0.variable == name }),
            let near = Spelling.nearest(to: name, among: settings),
            Spelling.editDistance(name, near) < 2
        else { return nil }
        return "there is no setting \(name): did you mean \(near)?"
    }

    /// The names of all variables with which the process was started.
    public static var environmentNames: [String] {
        let bytes = (try? readBytes("/proc/self/environ")) ?? []
        return bytes.split(separator: 0).map {
            String(decoding: $0.prefix { $0 != UInt8(ascii: "=") }, as: UTF8.self)
        }
    }
}
