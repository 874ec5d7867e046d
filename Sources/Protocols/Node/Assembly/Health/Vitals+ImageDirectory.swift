// The finding of a node that refuses its image directory. See `ImageVolume`.
extension Vitals {
    var imageDirectoryFindings: [Finding] {
        guard let advice = imageDirectory.advice else { return [] }
        let mayAdopt = imageDirectory == .missing || imageDirectory == .unmarked
        return [
            Finding(
                .imageDirectoryRefused, node, imageDisk.areUploadsFailing ? .critical : .warning,
                "\(node) stores no images, because its image directory \(advice.problem)",
                remedy: advice.remedy, run: mayAdopt ? "parley blocks adopt \(node)" : nil)
        ]
    }
}

extension ImageDirectoryStatus {
    /// Nil unless the directory is refused.
    package var advice: (problem: String, remedy: String)? {
        switch self {
        case .unknown, .own: nil
        case .missing:
            (
                "lacks images that it should hold",
                "Mount its volume, or correct SHARED_DIR. If the disk is new, run: "
            )
        case .unmarked:
            (
                "has images that may be another cluster's",
                "Correct SHARED_DIR. To use the directory and delete the unknown images, run: "
            )
        case .foreign:
            ("belongs to another cluster", "Mount the right volume, or correct SHARED_DIR.")
        case .unusable:
            (
                "cannot be read or written",
                "Check that its volume is mounted and has space, and that the node's user owns it."
            )
        }
    }
}
