/// Reads `CONFIG_FILE`: one JSON object whose keys are setting names, ignoring case.
struct SettingsFile {
    /// Keyed by variable name.
    private(set) var values: [String: String] = [:]
    /// Keys that are neither settings nor typos of one.
    private(set) var ignored: [String] = []
    /// The member list, in the format of `PEERS`.
    private(set) var peers: String?

    init(path: String) throws(SettingError) {
        func refuse(_ why: some Any) -> SettingError { SettingError("CONFIG_FILE", path, "\(why)") }
        let document: HandwrittenJSON
        do { document = try HandwrittenJSON(try readText(path)) } catch let fault
            as HandwrittenJSON.Fault
        {
            throw refuse("is not JSON: \(fault)")
        } catch { throw refuse(error) }
        guard case .object(let fields) = document else { throw refuse("must hold one JSON object") }
        let known = Setting.all.map { (WrittenValue.folded($0.variable), $0) }
        var seen: [String: String] = [:]
        for (key, value) in fields {
            // Skip keys used as comments, and the `$schema` that editors read.
            if let first = key.first, "_$#/".contains(first) { continue }
            let folded = WrittenValue.folded(key)
            guard let setting = known.first(where: { $0.0 == folded || "\($0.1.key)" == key })?.1
            else {
                let near = WrittenValue.nearest(to: key, among: Setting.all.map(\.variable)) ?? ""
                guard WrittenValue.isMeant(near, by: key) else {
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
            do { try take(setting, key, value) } catch { throw refuse(error) }
        }
    }

    private mutating func take(
        _ setting: Setting, _ key: String, _ value: HandwrittenJSON
    ) throws(SettingError) {
        switch value {
        case .null: return
        case .bool(let flag) where setting.form == "1": values[setting.variable] = flag ? "1" : "0"
        case .bool(let flag) where setting.form == "on|off":
            values[setting.variable] = flag ? "on" : "off"
        case .number(let text), .text(let text): values[setting.variable] = text
        case .list where setting.variable == "ACCESS_ISSUERS",
            .object where setting.variable == "ACCESS_ISSUERS":
            values[setting.variable] = try IssuerList.text(of: value)
        case .list where setting.isList, .object where setting.isList:
            guard let list = PeerList.text(of: value) else {
                throw SettingError(
                    "each of \(key) needs an id and an address: {\"id\": 1, \"address\": \"host:port\"}"
                )
            }
            if setting.variable == "PEERS" { peers = list } else { values[setting.variable] = list }
        case .bool, .list, .object:
            throw SettingError("\"\(key)\" must be a text or a number: \(setting.form)")
        }
    }
}
