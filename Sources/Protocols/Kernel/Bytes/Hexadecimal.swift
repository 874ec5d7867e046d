// Formats numbers in base 16 with a minimum width.

extension String {
    /// A number in lowercase hexadecimal, padded with zeros to at least `width` digits.
    package init(hex number: UInt64, width: Int) {
        let digits = String(number, radix: 16)
        self = String(repeating: "0", count: Swift.max(0, width - digits.utf8.count)) + digits
    }
}
