/// The part of the quota that images hold. No node writes beyond an image's *reserved* bytes, so the
/// files always fit.
///
/// Declaring a length costs a client nothing, so that must not keep others out. A new upload gets all of
/// its length only while the reserved bytes that have not arrived stay within an eighth of what is free.
/// Otherwise it gets its space as its bytes arrive.
///
/// ```
/// quota 1,000                         reserved
/// ben declares 100                    100: he can always finish
/// eve declares 700                      0
/// eve sends 80                         90: an eighth more, so that few pieces wait for the log
/// ```
///
/// A cap on declared lengths would refuse a large upload that fits, and one byte a minute would
/// defeat the removal of idle uploads. Counting only safe bytes would miss those of a request with
/// a checksum, which are on disk long before they are safe.
package struct ImageSpace: Equatable, Sendable {
    /// The reserved bytes of all images, and of each owner's.
    package private(set) var reserved: UInt64 = 0
    package private(set) var reservedByOwner = OwnerTotals()
    /// What each owner has declared beyond that.
    private var unreservedByOwner = OwnerTotals()

    mutating func charge(_ image: Image) {
        reserved += image.reserved
        chargeOwner(of: image, times: 1)
    }

    mutating func release(_ image: Image) {
        reserved -= image.reserved
        chargeOwner(of: image, times: -1)
    }

    private mutating func chargeOwner(of image: Image, times factor: Int) {
        guard let owner = image.owner else { return }
        reservedByOwner.add(factor * Int(image.reserved), to: owner)
        unreservedByOwner.add(factor * Int(image.unreserved), to: owner)
    }

    /// True if a new upload fits. The owner's other uploads count in full, so that they cannot all run
    /// out of space halfway.
    package func hasRoom(forUpload length: UInt64, of owner: String?, within quota: UInt64) -> Bool
    {
        let declared = owner.map { UInt64(unreservedByOwner[$0]) } ?? 0
        return hasRoom(for: declared + length, of: owner, within: quota)
    }

    /// True if a new upload gets its whole length at once. `stored` is the safe bytes of all images.
    func reservesAtOnce(_ length: UInt64, stored: Int, within quota: UInt64) -> Bool {
        let share = Reserve.share(used: Int(reserved), limit: Int(clamping: quota))
        return Int(reserved + length) - stored <= share
    }

    /// The reservation for an upload of which `received` bytes have arrived; nil if they do not fit.
    func reservation(of image: Image, for received: UInt64, within quota: UInt64?) -> UInt64? {
        guard received > image.reserved else { return image.reserved }
        guard let quota else { return image.length }
        return [min(received + received / 8, image.length), received].first {
            hasRoom(for: $0 - image.reserved, of: image.owner, within: quota)
        }
    }

    /// The last tenth of the quota is for owners who use little.
    private func hasRoom(for length: UInt64, of owner: String?, within quota: UInt64) -> Bool {
        guard reserved + length <= quota else { return false }
        guard let owner else { return true }
        return Reserve.admits(
            Int(length), held: reservedByOwner[owner], used: Int(reserved),
            limit: Int(clamping: quota))
    }
}
