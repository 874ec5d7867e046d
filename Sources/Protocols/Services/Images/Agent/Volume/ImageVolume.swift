/// Whether a node uses its image directory. The raw values are part of the API.
package enum ImageDirectoryStatus: String, CaseIterable, Sendable {
    /// The node cannot tell yet, for example because it has not caught up with the log.
    case unknown
    case own
    /// It lacks images that the node should hold. A missing volume and a new disk both look so.
    case missing
    /// It has no mark, and images that may be another cluster's.
    case unmarked
    /// It has the mark of another cluster.
    case foreign
    /// It cannot be read, or cannot be marked.
    case unusable

    package var isRefused: Bool { self != .own && self != .unknown }
}

/// Decides whether the image directory is this node's, and who else uses it.
///
/// ```
/// unknown ──inspect──► claim ──► own ──the directory is no longer at its path──► unknown
///            ▲    │
///            │    ▼
///           refused
/// ```
///
/// A mark of the cluster is not enough: a mount point keeps the one that it got before the volume
/// was first mounted on it. So the directory must be the one of the previous boot, or have all images
/// that the node should hold.
package struct ImageVolume: Equatable, Sendable {
    /// What the log says of the images. Only a node that has caught up knows it.
    struct Expectation {
        /// The images of which this node has stored bytes.
        var held: [String]
        var isKnown: (String) -> Bool
        /// Members may have run a release that leaves no marks until a few minutes ago.
        var mayBeUnmarked: Bool
        /// The cluster that made the backup knows the same images.
        var isRestored: Bool
    }

    private enum Phase: Equatable, Sendable {
        case waiting(until: Instant)
        case waitingForSession
        /// The driver is inspecting or marking the directory.
        case busy
        case claimed
    }

    private struct Sharer: Equatable, Sendable {
        var boot: Boot
        /// It was connected during the last probe, but held no lock.
        var isInDoubt = false
    }

    package private(set) var status = ImageDirectoryStatus.unknown
    private var phase = Phase.waiting(until: .zero)
    /// The node has used a directory in this boot, so that of the previous boot may be outdated.
    private var hasClaimed = false
    /// The operator vouches for what the next inspection finds.
    private var isConfirmed = false
    private var sharers = SortedMap<NodeID, Sharer>()

    private static let retryInterval = Interval.seconds(3)
    /// Whatever has removed the directory may still be at work.
    private static let settlingTime = Interval.seconds(1)

    package var isOwn: Bool { status == .own }

    // MARK: Claiming

    /// True if the directory must be inspected now.
    mutating func beginInspection(hasSession: Bool, at now: Instant) -> Bool {
        switch phase {
        case .waiting(let time) where time <= now: break
        case .waitingForSession where hasSession: break
        default: return false
        }
        phase = .busy
        return true
    }

    /// True if the node must now claim the directory with the mark `own`.
    mutating func onInspected(
        _ found: ImageDirectoryContents, by own: DirectoryMark, expecting expectation: Expectation?,
        at now: Instant
    ) -> Bool {
        let verdict = judge(found, by: own, expecting: expectation)
        isConfirmed = false
        switch verdict {
        case .own: return true
        case .unknown: phase = .waitingForSession
        default:
            status = verdict
            // An inspection takes time linear in the images.
            let count = found.images.count + (expectation?.held.count ?? 0)
            phase = .waiting(until: now + Self.retryInterval + .microseconds(200) * Int64(count))
        }
        return false
    }

    private func judge(
        _ found: ImageDirectoryContents, by own: DirectoryMark, expecting expectation: Expectation?
    ) -> ImageDirectoryStatus {
        let foreign = found.marks.filter { $0.cluster != own.cluster }
        // An empty directory that no node is using has nothing left of its cluster.
        if !foreign.isEmpty, !found.images.isEmpty || foreign.contains(where: \.isLocked) {
            return .foreign
        }
        let isUnchanged = found.marks.contains {
            $0.cluster == own.cluster && $0.node == own.node && $0.boot.rawValue > 0
                && $0.boot.rawValue == own.boot.rawValue - 1
        }
        if isConfirmed || found.wasErased || isUnchanged && !hasClaimed { return .own }
        guard let expectation else { return .unknown }
        let present = Set(found.images)
        let heldCount = expectation.held.count(where: present.contains)
        if expectation.mayBeUnmarked {
            // A member that shares the directory may have marked it first.
            if !found.images.isEmpty, !found.marks.contains(where: { $0.node == own.node }) {
                return heldCount > 0 || expectation.held.isEmpty ? .own : .missing
            }
        } else if found.marks.isEmpty, !found.isPrivate {
            let hasOthers = !found.images.allSatisfy(expectation.isKnown)
            if expectation.isRestored
                ? hasOthers || found.hasUnnamedUsers : hasOthers && heldCount == 0
            {
                return .unmarked
            }
        }
        return heldCount == expectation.held.count ? .own : .missing
    }

    mutating func onClaimed() {
        status = .own
        phase = .claimed
        hasClaimed = true
        isConfirmed = false
    }

    /// - Parameter isChanged: The directory has changed between its inspection and the claim.
    mutating func onFailed(isChanged: Bool, at now: Instant) {
        if !isChanged { status = .unusable }
        phase = .waiting(until: now + (isChanged ? Self.settlingTime : Self.retryInterval))
        isConfirmed = false
    }

    mutating func onDetached(at now: Instant) {
        status = .unknown
        phase = .waiting(until: now + Self.settlingTime)
        sharers = SortedMap()
    }

    /// The operator says that the directory is the right one, whatever it lacks.
    mutating func confirm() {
        guard !isOwn else { return }
        isConfirmed = true
        if phase != .busy { phase = .waiting(until: .zero) }
    }

    // MARK: Sharing

    /// A member shares the directory if it holds a lock in it. That remains true while it is down.
    mutating func onProbed(_ marks: [DirectoryMark], by own: DirectoryMark, connected: [NodeID]) {
        let users = marks.filter { $0.isLocked && $0.cluster == own.cluster && $0.node != own.node }
        // A process that exits loses its lock just before its links, so one probe is not enough.
        for (node, sharer) in sharers where connected.contains(node) {
            sharers[node] = sharer.isInDoubt ? nil : Sharer(boot: sharer.boot, isInDoubt: true)
        }
        for user in users { sharers[user.node] = Sharer(boot: user.boot) }
    }

    /// A node that has started again may use another directory.
    func sharers(in state: ReplicatedState) -> [NodeID] {
        sharers.filter { node, sharer in
            state.incarnation(of: node) != nil
                && sharer.boot >= state.sessions.nodes[node]?.boot ?? sharer.boot
        }.map(\.key)
    }
}
