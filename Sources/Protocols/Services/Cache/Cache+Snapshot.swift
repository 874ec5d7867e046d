// Writes the cache to a snapshot, and restores it.
extension Cache {
    /// The first byte of a part. `RecentRemovals` has 3 and 4.
    private enum PartKind: UInt8 {
        case value = 1
        case lastVersion
        case valueWithOptions = 5
        case sweep
    }

    /// Writes the last version, the removals and the sweeps if there are any, then the values in
    /// key order.
    public struct Parts: SnapshotParts {
        fileprivate var lastVersion: UInt64?
        fileprivate var removals: RecentRemovals.Parts
        fileprivate var sweeps: OrderedMap<TextKey, PrefixSweep>.Iterator
        fileprivate var values: MergedIterator<TextKey, CachedValue>

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            if let version = lastVersion.take() {
                writer.item { $0.write(kind: PartKind.lastVersion.rawValue, version) }
                return true
            }
            if removals.writeNext(to: &writer) { return true }
            if let (prefix, sweep) = sweeps.next() {
                writer.item { $0.write(kind: PartKind.sweep.rawValue, prefix.text, sweep) }
                return true
            }
            guard let (key, value) = values.next() else { return false }
            writer.item {
                let kind: PartKind = value.options.isEmpty ? .value : .valueWithOptions
                $0.write(kind: kind.rawValue, key.text)
                $0.write(fields: value.version, value.end, value.bytes)
                if kind == .valueWithOptions { value.options.write(to: &$0) }
            }
            return true
        }
    }

    public func makeParts() -> Parts {
        Parts(
            lastVersion: lastVersion > 0 ? lastVersion : nil, removals: removals.makeParts(),
            sweeps: table.sweeps.makeIterator(), values: table.elements(from: .lowest))
    }

    /// Restores the next part. Keys must arrive in ascending order.
    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        switch PartKind(rawValue: kind) {
        case .value?: try restoreValue(from: &reader.stream, hasOptions: false)
        case .valueWithOptions?: try restoreValue(from: &reader.stream, hasOptions: true)
        case _ where count > 0: throw .malformed
        case .lastVersion?:
            guard lastVersion == 0 else { throw .malformed }
            lastVersion = try reader.stream.read()
            guard lastVersion > 0 else { throw .malformed }
        case .sweep?:
            let prefix = TextKey(try reader.stream.read())
            guard table.sweeps.lastKey.map({ $0 < prefix }) ?? true else { throw .malformed }
            table.sweeps[prefix] = try reader.stream.read() as PrefixSweep
        case nil:
            guard table.sweeps.isEmpty else { throw .malformed }
            try removals.restore(kind, from: &reader, highest: lastVersion)
        }
    }

    private mutating func restoreValue(
        from stream: inout ByteReader, hasOptions: Bool
    ) throws(DecodeError) {
        let key = TextKey(try stream.read())
        let version: UInt64 = try stream.read()
        let end: ClusterTime? = try stream.read()
        var value = CachedValue(try stream.read(), version: version, end: end)
        if hasOptions { value.options = try stream.read() }
        guard table.isAfterLast(key), hasOptions != value.options.isEmpty,
            value.options.isSubset(of: .stored)
        else { throw .malformed }
        table.set(key, value)
    }
}
