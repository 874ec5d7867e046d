/// Detects file operations that would fail on a real disk.
struct FileLengths {
    private var lengths: [String: Int] = [:]

    init(_ files: SortedMap<String, [UInt8]> = [:]) {
        for (name, bytes) in files { lengths[name] = bytes.count }
    }

    /// Returns why the operation fails; nil if it succeeds.
    mutating func apply(_ operation: FileOperation) -> String? {
        let missing = "the file does not exist"
        switch operation {
        case .create(let name): return add(name, length: 0)
        case .append(let name, let bytes):
            guard let length = lengths[name] else { return missing }
            lengths[name] = length + bytes.count
        case .write(let name, let offset, let bytes):
            guard let length = lengths[name] else { return missing }
            guard (0...length).contains(offset) else { return "the file has \(length) bytes" }
            lengths[name] = max(length, offset + bytes.count)
        case .overwrite(let name, let bytes):
            guard let length = lengths[name] else { return missing }
            guard bytes.count <= 512 else {
                return
                    "only 512 bytes can be overwritten atomically; write a new file and rename it"
            }
            lengths[name] = max(length, bytes.count)
        case .truncate(let name, let shorter):
            guard let length = lengths[name] else { return missing }
            guard (0...length).contains(shorter) else { return "the file has \(length) bytes" }
            lengths[name] = shorter
        case .punchHole(let name, let range):
            guard lengths[name] != nil else { return missing }
            guard range.lowerBound >= 0 else { return "the range begins before the file" }
        case .sync(let name): guard lengths[name] != nil else { return missing }
        case .rename(let old, let new):
            guard let length = lengths.removeValue(forKey: old) else { return missing }
            return add(new, length: length)
        case .delete(let name):
            guard lengths.removeValue(forKey: name) != nil else { return missing }
        case .syncDirectory: break
        }
        return nil
    }

    private mutating func add(_ name: String, length: Int) -> String? {
        let hasSeparator = name.utf8.contains { $0 == UInt8(ascii: "/") || $0 == 0 }
        guard !hasSeparator, !["", ".", "..", "lock"].contains(name) else {
            return "the name is reserved, or has a slash"
        }
        guard name.utf8.count <= 255 else { return "the name is longer than 255 bytes" }
        lengths[name] = length
        return nil
    }
}
