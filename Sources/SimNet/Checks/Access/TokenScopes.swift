/// The entries of a token, drawn to be just enough for a request, or just too little.
package struct TokenScopes: Sendable {
    private var write: [String] = []
    private var read: [String] = []

    private static let kinds = [
        "room", "lock", "queue", "cache", "register", "image", "own-image", "image-by-id", "user",
        "peer", "node", "moderate",
    ]

    /// Grants each need, often with the narrowest entry possible. With `hasGap`, the entry for one
    /// of the needs only resembles the right one.
    package init(for needs: PermissionModel.Needs, hasGap: Bool, _ prng: inout Prng) {
        let gap = hasGap ? prng.int(in: 0..<max(1, needs.alternatives.count)) : nil
        for (index, rights) in needs.alternatives.enumerated() {
            let right = prng.pick(rights)
            if index == gap { addNearMiss(of: right, &prng) } else { add(right, &prng) }
        }
    }

    package func token(
        issuer: String = "web", user: String?, issued: WallTime? = nil, expires: WallTime,
        forbidsSending: Bool = false, forbidsCreating: Bool = false
    ) -> Access {
        Access(
            issuer: issuer, user: user, issued: issued, expires: expires,
            write: write.compactMap { Scope($0) }, read: read.compactMap { Scope($0) },
            forbidsSending: forbidsSending, forbidsCreating: forbidsCreating)
    }

    private mutating func add(_ right: PermissionModel.Right, _ prng: inout Prng) {
        var entry = prng.chance(1, in: 8) ? "*" : right.entry
        if let name = right.name?.unicodeScalars, prng.chance(1, in: 3) {
            let prefix = name.prefix(prng.int(in: 0..<name.count + 1))
            entry = "\(right.kind)*:" + String(prefix)
        }
        if right.isWrite || prng.chance(1, in: 4) {
            write.append(entry)
        } else {
            read.append(entry)
        }
    }

    private mutating func addNearMiss(of right: PermissionModel.Right, _ prng: inout Prng) {
        let kind = right.kind
        let name = right.name ?? ""
        switch prng.int(in: 0..<8) {
        case 0, 1: read.append(prng.pick([right.entry, "*"]))
        case 2: write += Self.kinds.filter { $0 != kind }.map { "\($0)*:" }
        case 3: write.append(prng.pick(["own-image*:", "image-by-id*:", "image*:"]))
        case 4: write += ["\(kind):\(name)x", "\(kind)*:\(name)x", "\(kind):\(name)*"]
        case 5: write += ["\(kind):", "\(kind):" + String(name.unicodeScalars.dropLast())]
        // The same name in Unicode's other normal form.
        case 6: write += ["\(kind):\u{E9}", "\(kind)*:e\u{301}", "\(kind)*:a"]
        // None of these is a valid entry.
        default: write += [kind, "\(kind)*", "*:\(name)", "**:", ":\(name)"]
        }
    }
}
