import ProgramKit

/// The files of one recording of a node, in order.
struct Recording {
    private(set) var name: String
    private(set) var paths: [String]

    /// The recordings in a directory, oldest first. If `path` is a `.rec` file, only the recording
    /// that it belongs to.
    static func all(at path: String) -> [Recording] {
        var path = path
        while path.count > 1, path.hasSuffix("/") { path.removeLast() }
        var wantedStem: Substring?
        if path.hasSuffix(".rec") {
            let slash = path.lastIndex(of: "/")
            wantedStem = stem(slash.map { path[path.index(after: $0)...] } ?? path[...])
            path = slash.map { String(path[..<$0]) } ?? "."
        }
        var recordings: [Recording] = []
        for name in Files.names(in: path) where name.hasSuffix(".rec") {
            let stem = stem(name[...])
            if let wantedStem, stem != wantedStem { continue }
            if recordings.last?.name != String(stem) {
                recordings.append(Recording(name: String(stem), paths: []))
            }
            recordings[recordings.count - 1].paths.append("\(path)/\(name)")
        }
        return recordings
    }

    /// The file name without the part number.
    private static func stem(_ name: Substring) -> Substring {
        name.lastIndex(of: "-").map { name[..<$0] } ?? name
    }
}
