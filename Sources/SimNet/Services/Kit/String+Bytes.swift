// Names differ by their bytes in all models.
extension String {
    /// Compares the bytes, whereas `==` treats canonically equivalent strings as equal.
    public func hasSameBytes(_ other: String) -> Bool { TextKey(self) == TextKey(other) }
}
