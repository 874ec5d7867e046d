/// Something that is wrong with a node or its cluster. The doctor, the metrics, the log and the console
/// all show these; `Health` computes them.
package struct Finding: Equatable, Sendable {
    /// The raw values are part of the API. docs/operating/Monitoring.md lists them.
    package enum Name: String, CaseIterable, Sendable {
        case notReady = "not_ready"
        case memberUnreachable = "member_unreachable"
        case memberDuplicated = "member_duplicated"
        case memberJoining = "member_joining"
        case memberRetiring = "member_retiring"
        case singleMember = "single_member"
        case accessDiffers = "access_differs"
        case leaderChanges = "leader_changes"
        case clusterFull = "cluster_full"
        case poolNearlyExhausted = "pool_nearly_exhausted"
        case stateLarge = "state_large"
        case diskFull = "disk_full"
        case imageDiskFull = "image_disk_full"
        case imageDiskFailing = "image_disk_failing"
        case diskSlow = "disk_slow"
        case requestsRefused = "requests_refused"
        case clientsRefused = "clients_refused"
        case certificateExpiring = "certificate_expiring"
        case damagedBlocks = "damaged_blocks"
        case unrecoverableBlocks = "unrecoverable_blocks"
        case entryStalled = "entry_stalled"
        case damagedImages = "damaged_images"
        case unavailableImages = "unavailable_images"
        case unrecoverableImages = "unrecoverable_images"
        case missingImages = "missing_images"
        case imageDirectoryRefused = "image_directory_refused"
        case sourceSkipping = "source_skipping"
        case deadLetters = "dead_letters"
        case redisUnreachable = "redis_unreachable"
    }

    package enum Severity: String, Sendable {
        /// Deliberate, or normal under load. It raises no alert.
        case notice
        /// It raises a ticket.
        case warning
        /// Users are affected. It pages.
        case critical
    }

    package let name: Name
    /// Tells findings of one name apart: a node, a pool, a limit or a source. Empty for the cluster.
    package let subject: String
    package internal(set) var severity: Severity
    package internal(set) var facts: String
    package let remedy: String
    /// The command with which `remedy` ends, if any.
    package let command: String?
    /// False if it is gone for the moment, but has kept returning.
    package internal(set) var isActive = true

    init(
        _ name: Name, _ subject: some CustomStringConvertible, _ severity: Severity,
        _ facts: String, remedy: String, run command: String? = nil
    ) {
        self.name = name
        self.subject = subject.description
        self.severity = severity
        self.facts = facts
        self.remedy = remedy + (command ?? "")
        self.command = command
    }
}

extension Finding {
    package static let renewal =
        "Replace the files TLS_CERT and TLS_KEY, which the node then reloads. If you installed it from a bundle, run parley cluster renew beside the directory parley-cluster, and install the bundles again."
}

extension NodeID {
    /// The command that an operator runs to add the node. A node with a new directory must replace
    /// its former entry, which would otherwise count as an unreachable member.
    public var joinCommand: String {
        "parley cluster " + (formerDirectory == nil ? "add \(self)" : "replace node\(number)")
    }
}

extension String {
    /// As one word of a shell command.
    package var shellQuoted: String {
        allSatisfy { $0.isLetter || $0.isNumber || "/.,:_-".contains($0) }
            ? self : "'" + map { $0 == "'" ? "'\\''" : String($0) }.joined() + "'"
    }
}
