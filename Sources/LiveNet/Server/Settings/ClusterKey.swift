import LiveCodecs

// Lets command-line tools read the one setting that holds the cluster's key.

extension NodeSettings {
    /// The key from `CLUSTER_KEY` or `CONFIG_FILE`, for command-line tools; nil if there is none.
    public static func clusterKey(
        in environment: [String: String]
    ) throws(SettingError) -> EncryptionKey? {
        try SettingSource(arguments: [], environment: environment).key("CLUSTER_KEY")
    }
}
