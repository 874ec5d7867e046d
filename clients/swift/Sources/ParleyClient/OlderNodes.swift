import Foundation

/// Infers the fields that the refusals of nodes before 1.3 lack.
///
/// These nodes will not change any more, so nothing here needs to follow newer ones.
enum OlderNodes {
    private static let roomLimits = [
        "job_memory", "job_disk", "state", "state_share", "disk", "disk_headroom",
        "pending_growth", "compaction",
    ]

    /// Stands in for `no_room`.
    static func meansNoRoom(limit: String?) -> Bool { roomLimits.contains(limit ?? "") }

    /// Stands in for `token_expired_at` and `token_valid_from`.
    static func tokenTime(in refusal: String) -> TokenTime? {
        guard let end = refusal.range(of: "; here it is ")?.lowerBound,
            let time = refusal[..<end].split(separator: " ").last,
            let date = Date(rfc3339: String(time))
        else { return nil }
        return refusal.hasPrefix("the token expired") ? .expiredAt(date) : .validFrom(date)
    }
}
