/// The rule that a command breaks. Its text is built only then, so a valid command costs only the
/// comparisons.
public struct FieldError: Error {
    /// One sentence that begins with the field's name, as clients know it.
    public let text: String

    public init(_ text: String) { self.text = text }

    @inline(never)
    public init<T>(_ field: StaticString, outside range: ClosedRange<T>) {
        let bounds = [range.lowerBound, range.upperBound].map { bound in
            (bound as? Interval).map { "\($0.milliseconds) ms" } ?? "\(bound)"
        }
        text = "\(field) must be from \(bounds[0]) to \(bounds[1])"
    }

    public static let nodesOnly = Self("Only nodes may send this command")
}

@inlinable
public func ensure(_ condition: Bool, _ rule: @autoclosure () -> String) throws(FieldError) {
    guard condition else { throw FieldError(rule()) }
}

@inlinable
public func ensure<T>(_ field: StaticString, _ value: T, in range: ClosedRange<T>)
    throws(FieldError)
{
    guard range.contains(value) else { throw FieldError(field, outside: range) }
}

@inlinable
public func ensure(_ field: StaticString, bytes: Int?, atMost limit: Int) throws(FieldError) {
    try ensure(bytes ?? 0 <= limit, "\(field) must have at most \(limit) bytes")
}

@inlinable
public func ensure(_ field: StaticString, positive time: Interval, atMost limit: Interval)
    throws(FieldError)
{
    guard time > .zero, time <= limit else {
        throw FieldError(field, outside: Interval.milliseconds(1)...limit)
    }
}
