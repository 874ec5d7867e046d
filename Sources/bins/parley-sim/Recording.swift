import Console

/// The files of one recording of a node, in order.
struct Recording {
    private(set) var name: String
    private(set) var paths: [String]

    /// The recordings in a directory, oldest first. If `path` is a `.rec` file, only the recording
    /// that it belongs to.
    static func all(at path: String) -> [Recording] {
        var path = path
        while path.count > 1, path.hasSuffix("/") { path.removeLast() }
        var only: Substring?
        if path.hasSuffix(".rec") {
            let slash = path.lastIndex(of: "/")
            only = stem(slash.map { path[path.index(after: $0)...] } ?? path[...])
            path = slash.map { String(path[..<$0]) } ?? "."
        }
        var found: [Recording] = []
        for name in Files.names(in: path) where name.hasSuffix(".rec") {
            let stem = stem(name[...])
            if let only, stem != only { continue }
            if found.last?.name != String(stem) {
                found.append(Recording(name: String(stem), paths: []))
            }
            found[found.count - 1].paths.append("\(path)/\(name)")
        }
        return found
    }

    /// The file name without the part number.
    private static func stem(_ name: Substring) -> Substring {
        name.lastIndex(of: "-").map { name[..<$0] } ?? name
    }
}
