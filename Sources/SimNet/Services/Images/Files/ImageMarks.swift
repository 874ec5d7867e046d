/// The marks in a host's image directory, and its process's claim. See `DirectoryMarks`.
package struct ImageMarks: Sendable {
    /// What is at the directory's path instead of the host's volume.
    package struct StandIn: Sendable {
        package var contents: ImageDirectoryContents
        /// The images for which the log listed the node when its volume went.
        var held: [String]

        package init(contents: ImageDirectoryContents, held: [String] = []) {
            self.contents = contents
            self.held = held
        }

        package var isForeign: Bool { !contents.images.isEmpty }
    }

    package var all: [DirectoryMark] = []
    package private(set) var standIn: StandIn?
    package private(set) var hasHadStandIn = false
    private var claim: DirectoryMark?
    private var isInspected = false
    /// The path has led to another directory since the last inspection.
    package private(set) var hasChanged = false

    package var isClaimed: Bool { claim != nil && !hasChanged }
    package var isAttached: Bool { isClaimed || !isInspected && standIn == nil }

    package mutating func inspect(images: [String]) -> ImageDirectoryContents {
        release(isLeft: hasChanged)
        isInspected = true
        hasChanged = false
        return standIn?.contents ?? ImageDirectoryContents(marks: all, images: images)
    }

    package mutating func claim(_ mark: DirectoryMark, replacing outdated: [DirectoryMark])
        -> ImageFileResult
    {
        guard !hasChanged else { return .detached }
        all.removeAll { old in (outdated + [mark]).contains { $0.hasName(of: old) } }
        guard all.allSatisfy({ $0.cluster == mark.cluster }) else { return .detached }
        var locked = mark
        locked.isLocked = true
        all.append(locked)
        claim = mark
        return .done
    }

    package mutating func onProcessEnded() {
        release(isLeft: false)
        isInspected = false
        hasChanged = false
    }

    private mutating func release(isLeft: Bool) {
        guard let claim = claim.take(), let index = all.firstIndex(where: claim.hasName) else {
            return
        }
        all[index].isLocked = false
        if isLeft { all[index].boot = Boot(0) }
    }

    /// With nil, the volume returns.
    package mutating func replaceVolume(by new: StandIn?) {
        standIn = new
        hasHadStandIn = true
        hasChanged = true
    }

    /// The volume is gone for good, and the stand-in takes its place.
    package mutating func keepStandIn() { all = standIn.take()?.contents.marks ?? [] }
}

extension DirectoryMark {
    fileprivate func hasName(of other: DirectoryMark) -> Bool {
        (cluster, node, boot) == (other.cluster, other.node, other.boot)
    }
}
