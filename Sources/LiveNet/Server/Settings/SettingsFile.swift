import LiveCodecs

/// Reads `CONFIG_FILE`: one JSON object whose keys are setting names, ignoring case.
struct SettingsFile {
    /// Keyed by variable name.
    private(set) var values: [String: String] = [:]
    /// Keys that are neither settings nor typos of one.
    private(set) var ignored: [String] = []
    /// The member list, in the format of `PEERS`.
    private(set) var peers: String?

    init(path: String) throws(SettingError) {
        func refuse(_ reason: some Any) -> SettingError {
            SettingError("CONFIG_FILE", path, "\(reason)")
        }
        let document: SettingsJSON
        do { document = try SettingsJSON(try readText(path)) } catch { throw refuse(error) }
        guard case .object(let fields) = document else { throw refuse("must hold one JSON object") }
        let known = Setting.all.map { (Spelling.folded($0.variable), $0) }
        var seen: [String: String] = [:]
        for (key, value) in fields {
            // Skip keys used as comments, and the `$schema` that editors read.
            if let first = key.first, "_$#/".contains(first) { continue }
            let folded = Spelling.folded(key)
            guard let setting = known.first(where: { $0.0 == folded || "\($0.1.key)" == key })?.1
            else {
                let near = Spelling.nearest(to: key, among: Setting.all.map(\.variable)) ?? ""
                guard SettingValue.isLikelyIntended(near, by: key) else {
                    ignored.append(key)
                    continue
                }
                throw refuse(
                    "there is no setting \"\(key)\"; the nearest is \"\(near.lowercased())\"")
            }
            if let other = seen.updateValue(key, forKey: setting.variable) {
                throw refuse(
                    "\"\(key)\" is there twice" + (other == key ? "" : ", also as \"\(other)\""))
            }
            do { try store(setting, key, value) } catch { throw refuse(error) }
        }
    }

    private mutating func store(
        _ setting: Setting, _ key: String, _ value: SettingsJSON
    ) throws(SettingError) {
        switch value {
        case .null: return
        case .bool(let flag) where setting.placeholder == "1":
            values[setting.variable] = flag ? "1" : "0"
        case .bool(let flag) where setting.placeholder == "on|off":
            values[setting.variable] = flag ? "on" : "off"
        case .number(let text), .text(let text): values[setting.variable] = text
        case .list where setting.variable == "ACCESS_ISSUERS",
            .object where setting.variable == "ACCESS_ISSUERS":
            values[setting.variable] = try IssuerList.text(of: value)
        case .list where setting.isList, .object where setting.isList:
            guard let list = PeerList.text(of: value) else {
                throw SettingError(
                    "\(key) must be a list, and each member needs an id and an address: [{\"id\": 1, \"address\": \"host:port\"}]"
                )
            }
            if setting.variable == "PEERS" { peers = list } else { values[setting.variable] = list }
        case .bool, .list, .object:
            throw SettingError("\"\(key)\" must be a string or a number: \(setting.placeholder)")
        }
    }
}
