// The findings about the disks that hold images.
extension Vitals {
    /// As for a pool.
    private static let nearlyFullPercent = 85

    var imageDiskFindings: [Finding] { [ownImageDiskFinding, imageRoomFinding].compactMap(\.self) }

    private var ownImageDiskFinding: Finding? {
        let isCritical = imageDisk.trouble != nil && imageDisk.areUploadsFailing
        func finding(_ name: Finding.Name, _ condition: String, remedy: String) -> Finding {
            Finding(
                name, node, isCritical ? .critical : .warning,
                "the image disk of \(node) \(condition)"
                    + (isCritical ? ", and uploads fail because no majority can store them" : ""),
                remedy: remedy)
        }
        let space = "Free space on the disk of SHARED_DIR, enlarge it, or delete images."
        let check = "Check the disk or the mount of SHARED_DIR."
        let percent = imageDiskUsage?.percentUsed ?? 0
        switch imageDisk.trouble {
        case .hung?: return finding(.imageDiskFailing, "does not respond", remedy: check)
        case .failing? where imageDiskUsage?.isFull != true:
            return finding(
                .imageDiskFailing, "refuses writes", remedy: check + " The node's log says why.")
        case .failing?: return finding(.imageDiskFull, "is full", remedy: space)
        // The pool `disk` warns of that one.
        case nil where imagesShareDataDisk: return nil
        case nil where imageDiskUsage?.isFull == true:
            return finding(.imageDiskFull, "is full", remedy: space)
        case nil where percent >= Self.nearlyFullPercent:
            return finding(.imageDiskFull, "is \(percent) % full", remedy: space)
        case nil: return nil
        }
    }

    /// On the data disks, uploads are refused before a write fails. A refusal alone means little, because
    /// any caller can declare a huge upload.
    private var imageRoomFinding: Finding? {
        guard isImageRoomUsedUp,
            refusals.contains(where: { $0.limit == .imageQuota && $0.age < Self.refusalLife })
        else { return nil }
        return Finding(
            .imageDiskFull, "", .critical,
            "\(node) refuses uploads, because a member's disk has no room for more images",
            remedy: "Free space on the smallest disk of DATA_DIR, enlarge it, or delete images.")
    }
}
