/// Compares the sizes of the packs with the index, a few packs at a time (`BlockRequest.survey`).
///
/// | Finding | Action |
/// |---|---|
/// | a pack is missing or too short | its lost blocks are reported as damaged |
/// | a pack of an earlier boot has dead space | its holes are punched again |
/// | more than a third of a pack's space is still dead | its blocks move to the open pack |
///
/// A write restores the length of the open pack, which would hide its damage. So the block before
/// each write is verified, and if that fails, the whole pack.
struct PackSurvey: Equatable, Sendable {
    /// What the index said about a pack when the survey was planned, and what the file looked like.
    struct Size: Sendable {
        let pack: UInt32
        let end: Int
        let bytes: Int
        var length = 0
        var allocated: Int?
    }

    fileprivate static let maxPacks = 64

    /// The sum of `Pack.deadBytes`.
    var deadBytes = 0
    /// The blocks that preceded the writes since the last survey.
    var probes: [BlockRead.Source] = []
    /// Where to read the blocks whose new copies are still being written.
    var moving = OrderedMap<BlockName, PackIndex.Location>()
    /// The packs whose probes have failed.
    fileprivate var suspects = OrderedMap<UInt32, Nothing>()
    /// The packs whose blocks should move.
    fileprivate var sparse = OrderedMap<UInt32, Nothing>()
    fileprivate var nextPack: UInt32 = 0
}

extension PackIndex {
    /// Plans a survey, which must be performed after all operations that are planned so far.
    mutating func planSurvey(room: Int, mayMove: Bool) -> BlockRead {
        var sizes = [PackSurvey.Size]()
        var work = 0
        for (number, pack) in packs.elements(from: survey.nextPack).prefix(PackSurvey.maxPacks)
        where work < entriesPerStep {
            sizes.append(PackSurvey.Size(pack: number, end: pack.end, bytes: pack.bytes))
            work += pack.entries.count
        }
        let suspect = survey.suspects.popFirst()?.key
        var checked: [BlockRead.Source] = []
        // If the block has been repaired or freed since, the nearest one before it takes its place.
        for probe in exchange(&survey.probes, with: []).map(\.location) {
            let entries = packs[probe.pack]?.entries ?? []
            if let entry = entries.last(where: { $0.offset <= probe.offset && !$0.isReplaced }) {
                checked.append(BlockRead.Source(entry, in: probe.pack))
            }
        }
        checked += suspect.map(sources) ?? []
        // The old copies are freed only once the index is saved, so that must fit too.
        let spare = max(room, 0) - PackIndexFile.entryBytes * locations.count
        return BlockRead(
            sources: mayMove ? blocksToMove(room: spare / 2) : [],
            purpose: .survey(suspect: suspect, maySave: spare > 0),
            checked: checked.filter(isCurrent), sizes: sizes)
    }

    private func sources(in number: UInt32) -> [BlockRead.Source] {
        let entries = packs[number]?.entries ?? []
        return entries.filter { !$0.isReplaced }.map { BlockRead.Source($0, in: number) }
    }

    private mutating func blocksToMove(room: Int) -> [BlockRead.Source] {
        var found = [BlockRead.Source]()
        var bytes = 0
        for (number, _) in survey.sparse {
            for source in packs[number]?.isDamaged == false ? sources(in: number) : [] {
                guard bytes + source.name.length <= room, bytes < max(packLimit / 8, 1),
                    found.count < entriesPerStep / 8
                else { return found }
                if open == number { open = nil }
                found.append(source)
                bytes += source.name.length
            }
            survey.sparse[number] = nil
        }
        return found
    }

    /// Takes in the sizes of the files. Returns the blocks that lie beyond their ends, and the
    /// operations that restore their holes.
    fileprivate mutating func compare(_ sizes: [PackSurvey.Size])
        -> (lost: [BlockName], operations: [FileOperation])
    {
        var lost = [BlockName]()
        var operations = [FileOperation]()
        for size in sizes where lost.count < entriesPerStep / 8 {
            survey.nextPack = size.pack + 1
            guard var pack = packs[size.pack] else { continue }
            if size.length < size.end {
                let cut = size.length..<size.end
                lost += sources(in: size.pack).filter { $0.range.overlaps(cut) }.map(\.name)
            }
            // A pack that has changed meanwhile may have been measured before or after that.
            guard let allocated = size.allocated, (pack.end, pack.bytes) == (size.end, size.bytes)
            else { continue }
            let previous = pack.deadBytes
            pack.deadBytes = max(min(allocated, size.length) - pack.bytes, 0)
            if pack.mayLackHoles,
                pack.deadBytes > (allocated >= size.length ? 0 : pack.bytes / 8)
            {
                operations += Pack.punch(pack.gaps, in: size.pack)
                pack.deadBytes = 0
                pack.mayLackHoles = false
            }
            if pack.deadBytes > max(pack.bytes / 2, size.pack == open ? packLimit / 512 : 0) {
                survey.sparse[size.pack] = Nothing()
            }
            survey.deadBytes += pack.deadBytes - previous
            packs[size.pack] = pack
        }
        if survey.nextPack > packs.lastKey ?? 0 { survey.nextPack = 0 }
        return (lost, operations)
    }

    fileprivate mutating func move(_ blocks: [DataBlock]) -> [FileOperation] {
        let live = blocks.filter { contains($0.name) }
        for block in live { survey.moving[block.name] = locations[block.name] }
        return write(live, usedAt: .zero, damaged: true)
    }
}

extension LogWriter {
    mutating func finishSurvey(_ content: BlockRead.Content, suspect: UInt32?, maySave: Bool)
        -> [StorageWork]
    {
        var (damaged, operations) = files.packs.compare(content.sizes)
        let lost = Set(damaged)
        for source in content.failures {
            let pack = source.location.pack
            if pack != suspect { files.packs.survey.suspects[pack] = Nothing() }
            guard files.packs.isCurrent(source) else { continue }
            if !lost.contains(source.name) { damaged.append(source.name) }
            files.packs.packs.update(pack) { $0.isDamaged = true }
        }
        operations += files.packs.move(content.blocks)
        let result = BlockResult.surveyed(damaged: damaged, deadBytes: files.packs.survey.deadBytes)
        // Once per lap, so that a larger index is saved less often.
        let saves = maySave && files.packs.hasUnsavedCopies && files.packs.survey.nextPack == 0
        guard saves || !operations.isEmpty else { return [.deliver(.blocks(result))] }
        let index = saves ? files.packs.save() : nil
        return [
            .job(StorageJob(.write, operations)),
            .job(StorageJob(.write, index: index, [], then: .surveyed(result))),
        ]
    }
}
