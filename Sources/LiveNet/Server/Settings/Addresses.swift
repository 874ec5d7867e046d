import LiveLoop
import Protocols

/// Parses the member lists of `PEERS`, `ALL_NODES`, `PEER_NODES` and the settings file. Its helpers
/// also split other list settings, and find the number in `NODE_ID`. The formats:
///
/// ```
/// 1=host:port,2=host:port        node2:http://host:port, node3: http://host:port
/// http://node1:8000;http://node2:8000        [{"id": 1, "address": "host:port"}]
/// ```
///
/// The addresses come from the first list that is set: `PEERS`, the file's `peers`, `ALL_NODES` or
/// `PEER_NODES`. The last may omit the node itself. Only a host's first label counts for its
/// number, so `parley-2.ns1` is node2.
enum PeerList {
    /// One address, and the name before it, which may be empty.
    struct Entry {
        var name: Substring
        var endpoint: Endpoint
        /// The part before `://`, in lower case.
        var scheme: String?

        /// Parses `name=host:port`, `name:host:port`, `name:http://host:port` or a bare address.
        init?(_ text: String) {
            var rest = text[...]
            name = ""
            if let separator = rest.firstRange(of: "://") {
                let start = rest[..<separator.lowerBound].lastIndex { !$0.isLetter }
                let begin = start.map { rest.index(after: $0) } ?? rest.startIndex
                scheme = rest[begin..<separator.lowerBound].lowercased()
                name = rest[..<begin]
                rest = rest[separator.upperBound...]
                if rest.hasSuffix("/RPC2") { rest = rest.dropLast(5) }
                while rest.last == "/" { rest = rest.dropLast() }
            } else if let separator = rest.firstIndex(of: "=") {
                name = rest[...separator]
                rest = rest[rest.index(after: separator)...]
            } else if !rest.hasPrefix("["), let separator = rest.firstIndex(of: ":"),
                Endpoint(rest[rest.index(after: separator)...]) != nil
            {
                name = rest[...separator]
                rest = rest[rest.index(after: separator)...]
            }
            if let last = name.last, last == ":" || last == "=" { name = name.dropLast() }
            guard let endpoint = Endpoint(rest) else { return nil }
            self.endpoint = endpoint
        }
    }

    /// Parses `PEERS`: members with their link addresses. Each needs a number, or a host whose name
    /// ends in one.
    static func tcp(_ text: String, variable: String) throws(SettingError) -> [PeerAddress] {
        let expected = "expected 1=host:port,2=host:port,..."
        let entries = try entries(text, variable, expected)
        let ids = numbers(entries)
        var members: [PeerAddress] = []
        for (entry, id) in zip(entries, ids) {
            try refuseZero(
                in: entry.name.isEmpty ? hostName(entry.endpoint) : entry.name, variable: variable)
            guard let id else { throw SettingError(variable, text, expected) }
            members.append(
                PeerAddress(
                    id: NodeID(id), endpoint: entry.endpoint,
                    transport: entry.scheme == "http" ? .upgrade : .plain))
        }
        return try sorted(members, variable, text)
    }

    /// Parses `ALL_NODES` and `PEER_NODES`: members with their HTTP addresses. A member's ID is the
    /// number at the end of its name or host name. If no entry has a name and the hosts lack
    /// distinct numbers, the ID is the position in the list, unless the list seems to omit this
    /// node.
    static func http(_ text: String, variable: String) throws(SettingError) -> [PeerAddress] {
        let entries = try entries(text, variable, "expected http://host:port,http://host:port,...")
        var ids = numbers(entries)
        let positions = entries.indices.map { UInt32($0 + 1) }
        if entries.allSatisfy({ $0.name.isEmpty }) {
            if ids.contains(nil) || Set(ids).count < ids.count {
                // Clusters have an odd number of members, so a list of even length probably omits
                // this node.
                guard variable != "PEER_NODES" || (ids.count > 1 && ids.count % 2 == 1) else {
                    throw SettingError(
                        variable, text, "say which member each is: node2:http://host:port,...")
                }
                ids = positions
            }
        } else if zip(ids, positions).allSatisfy({ $0 == nil || $0 == $1 }) {
            ids = positions
        } else if let index = ids.firstIndex(of: nil) {
            throw SettingError(
                variable, text,
                "say which member \(entries[index].endpoint) is: nodeN:http://host:port")
        }
        let members = zip(ids, entries).map {
            PeerAddress(id: NodeID($0 ?? 0), endpoint: $1.endpoint, transport: .upgrade)
        }
        return try sorted(members, variable, text)
    }

    /// The number at the end of a name: 2 for `node2` and for `2`.
    static func number(atEndOf name: some StringProtocol) -> UInt32? {
        let digits = name.utf8.reversed().prefix { $0 >= 48 && $0 <= 57 }
        guard !digits.isEmpty, digits.count < 10 else { return nil }
        let value = digits.reversed().reduce(UInt32(0)) { $0 * 10 + UInt32($1 - 48) }
        return value > 0 ? value : nil
    }

    /// Explains the refusal of the name that a StatefulSet gives its first pod by default.
    static func refuseZero(in name: some StringProtocol, variable: String) throws(SettingError) {
        guard name.hasSuffix("-0") else { return }
        throw SettingError(
            "\(variable) names \(name), but members are numbered from 1: in a StatefulSet, set ordinals.start to 1"
        )
    }

    /// Splits a list at commas, semicolons, spaces and line breaks. A space next to `=` or `:` does
    /// not split: `node2: http://host:port` is one entry.
    static func items(_ text: String) -> [String] {
        var items: [String] = []
        for part in text.split(whereSeparator: { $0 == "," || $0 == ";" }) {
            var isFirst = true
            for word in part.split(whereSeparator: \.isWhitespace).map({
                SettingValue.trimmed(String($0))
            })
            where !word.isEmpty {
                let isJoined =
                    "=:".contains(word.first ?? " ") || "=:".contains(items.last?.last ?? " ")
                if isFirst || !isJoined {
                    items.append(word)
                } else {
                    items[items.count - 1] += word
                }
                isFirst = false
            }
        }
        return items
    }

    /// Converts a JSON list to `name=address,...`. Nil unless each element is a string, or an object
    /// with `id` and `address`.
    static func text(of json: SettingsJSON) -> String? {
        guard case .list(let members) = json else { return nil }
        let entries = members.compactMap { member -> String? in
            guard case .object(let fields) = member else { return member.string }
            func field(_ name: String) -> String? {
                switch fields.first(where: { $0.key.lowercased() == name })?.value {
                case .text(let text)?, .number(let text)?: text
                default: nil
                }
            }
            guard let id = field("id"), let address = field("address") else { return nil }
            return "\(id)=\(address)"
        }
        return entries.count == members.count ? entries.joined(separator: ",") : nil
    }

    private static func entries(
        _ text: String, _ variable: String, _ expected: String
    ) throws(SettingError) -> [Entry] {
        var list = text
        // An IPv6 address begins with a bracket, too.
        if text.hasPrefix("{")
            || (text.hasPrefix("[") && text.contains(where: { "{\"'".contains($0) }))
        {
            guard let json = try? SettingsJSON(text), let read = self.text(of: json) else {
                throw SettingError(
                    variable, text, expected + #" or [{"id": 1, "address": "host:port"}, ...]"#)
            }
            list = read
        }
        var entries: [Entry] = []
        for item in items(list) {
            guard let entry = Entry(item) else {
                throw SettingError(
                    variable, text,
                    expected + (item == text ? "" : "; \(item) lacks a host or a port"))
            }
            guard [nil, "http", "tcp"].contains(entry.scheme) else {
                throw SettingError(
                    variable, text, expected + "; CLUSTER_KEY encrypts the links between members")
            }
            entries.append(entry)
        }
        guard !entries.isEmpty else { throw SettingError(variable, text, expected) }
        return entries
    }

    /// The number at the end of each entry's name, or of its host's name if it has none.
    private static func numbers(_ entries: [Entry]) -> [UInt32?] {
        entries.map { number(atEndOf: $0.name.isEmpty ? hostName($0.endpoint) : $0.name) }
    }

    /// The first label of a host name; empty for a numeric address.
    static func hostName(_ endpoint: Endpoint) -> Substring {
        if endpoint.host.contains(":") { return "" }
        let isNumeric = endpoint.host.utf8.allSatisfy { $0 == 46 || ($0 >= 48 && $0 <= 57) }
        return isNumeric ? "" : endpoint.host.prefix { $0 != "." }
    }

    private static func sorted(
        _ members: [PeerAddress], _ variable: String, _ text: String
    ) throws(SettingError) -> [PeerAddress] {
        let sorted = members.sorted { $0.id < $1.id }
        for (one, next) in zip(sorted, sorted.dropFirst()) where one.id == next.id {
            throw SettingError(variable, text, "two members have the id \(one.id.rawValue)")
        }
        return sorted
    }
}
