/// Finds the name that was meant by a misspelled one. Case and separators do not count.
/// Serves the names of settings and flags, of fields in requests, and of upload metadata.
package enum Spelling {
    /// A name in lower case without separators: `dataDir`, `data-dir` and `DATA_DIR` are the same.
    package static func folded(_ name: String) -> String {
        String(name.lowercased().filter { $0.isLetter || $0.isNumber })
    }

    /// The first of the names that have the smallest edit distance to `name`.
    package static func nearest(to name: String, among names: [String]) -> String? {
        names.map { (name: $0, distance: editDistance(name, $0)) }
            .min { $0.distance < $1.distance }?.name
    }

    /// The nearest of the names that differ from `name` in at most half of their letters.
    package static func suggestion(for name: String, among names: [String]) -> String? {
        // The work grows with the length, and the name may come from a client.
        guard name.utf8.count <= 64 else { return nil }
        let length = folded(name).count
        return nearest(
            to: name,
            among: names.filter { 2 * editDistance(name, $0) <= max(length, folded($0).count) })
    }

    /// The Levenshtein distance between the folded names.
    package static func editDistance(_ one: String, _ other: String) -> Int {
        let a = Array(folded(one))
        let b = Array(folded(other))
        var row = Array(0...b.count)
        for (i, one) in a.enumerated() {
            var diagonal = i
            row[0] = i + 1
            for (j, other) in b.enumerated() {
                let changed = diagonal + (one == other ? 0 : 1)
                diagonal = row[j + 1]
                row[j + 1] = min(changed, row[j] + 1, diagonal + 1)
            }
        }
        return row[b.count]
    }
}
