/// The earlier of two optional times; nil only if both are nil.
public func earliest<Time: Comparable>(_ a: Time?, _ b: Time?) -> Time? {
    guard let a, let b else { return a ?? b }
    return min(a, b)
}
