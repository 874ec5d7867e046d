extension NodeSettings {
    /// The key from `CLUSTER_KEY` or `CONFIG_FILE`, for command-line tools; nil if there is none.
    public static func clusterKey(
        in environment: [String: String]
    ) throws(SettingError) -> EncryptionKey? {
        let source = try SettingSource(arguments: [], environment: environment)
        guard let text = source["CLUSTER_KEY"] else { return nil }
        do { return try EncryptionKey(hex: text) } catch {
            throw SettingError("CLUSTER_KEY has \(error)")
        }
    }
}
