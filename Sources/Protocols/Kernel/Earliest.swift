/// The earlier of two times, where there may be none.
public func earliest<Time: Comparable>(_ a: Time?, _ b: Time?) -> Time? {
    guard let a, let b else { return a ?? b }
    return min(a, b)
}
