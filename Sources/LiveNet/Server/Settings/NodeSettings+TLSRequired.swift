import LiveCodecs

// Lets command-line tools infer from a node's settings whether to use TLS. Only reads.

extension NodeSettings {
    /// Whether these variables or their `CONFIG_FILE` are those of a node that takes tokens from other
    /// machines only over TLS. For command-line tools.
    package static func requiresTLS(in environment: [String: String]) -> Bool {
        // An unreadable file must not turn TLS off.
        let source = try? SettingSource(arguments: [], environment: environment)
        func value(_ name: String) -> String? { source?[name] ?? environment[name]?.unlessEmpty }
        if let required = value("TLS_REQUIRED") { return required == "1" }
        // Other programs use TLS_CERT too. A node without ACCESS serves other machines only if it is
        // closed.
        return value("TLS_CERT") != nil && value("CLUSTER_KEY") ?? value("CLUSTER_KEY_FILE") != nil
            && value("ACCESS")?.lowercased() ?? "closed" == "closed"
    }
}
