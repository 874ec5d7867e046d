/// Chooses how many bytes of an upload one request carries.
///
/// Large requests save round trips, but each one must end well within the timeout. Sizes are powers
/// of two, so that they fill the pieces of 1 MiB in which a node stores an image.
struct Pace {
    private static let firstSize = 1 << 20
    private static let minSize = 64 << 10

    private(set) var size: Int
    private let isFixed: Bool
    private let timeout: Double
    private var limit = 8 << 20

    init(timeout: Double, fixedSize: Int?) {
        size = fixedSize ?? Self.firstSize
        isFixed = fixedSize != nil
        self.timeout = timeout
    }

    /// True if a request of `count` bytes would be smaller after a failure.
    func canShrink(_ count: Int) -> Bool { !isFixed && count > Self.minSize }

    mutating func onSuccess(_ count: Int, seconds: Double) {
        guard !isFixed else { return }
        let rate = Double(count) / max(seconds, 1e-6)
        // Between these two bounds the size stays, so that a slow disk does not shrink it.
        if seconds > timeout / 4 {
            size = min(size, Self.roundedDown(rate * timeout / 4))
        } else {
            size = max(size, min(Self.roundedDown(rate * min(2, timeout / 8)), limit))
        }
    }

    /// A proxy may just close the connection of a large request, so any failure counts.
    mutating func onFailure(_ count: Int, isTooLarge: Bool = false) {
        guard canShrink(count) else { return }
        let smaller = Self.roundedDown(Double(count - 1))
        size = min(smaller, Self.firstSize)
        limit = isTooLarge ? size : min(limit, max(smaller, Self.firstSize))
    }

    private static func roundedDown(_ count: Double) -> Int {
        Int(max(count, Double(minSize)).binade)
    }
}
