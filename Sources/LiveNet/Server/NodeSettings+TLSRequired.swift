extension NodeSettings {
    /// Whether these variables or their `CONFIG_FILE` set `TLS_REQUIRED`, for command-line tools.
    package static func requiresTLS(in environment: [String: String]) -> Bool {
        // An unreadable file must not turn TLS off.
        let source = try? SettingSource(arguments: [], environment: environment)
        return (source?["TLS_REQUIRED"] ?? environment["TLS_REQUIRED"]) == "1"
    }
}
