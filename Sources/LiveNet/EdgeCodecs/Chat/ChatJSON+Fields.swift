extension ChatJSON {
    /// What a parser has asked for, and what was wrong. Valid requests are parsed without one.
    final class FieldLog {
        var names: [StaticString] = []
        var problems: [String] = []

        /// Runs the parser of a type on the message in the reader.
        init(of type: String, _ reader: JSONReader) {
            _ = try? read(type, Fields(reader: reader, log: self))
        }
    }

    /// Reads the fields of `data` and collects the names of invalid ones.
    ///
    /// A type has the fields that its parser asks for in an empty message. So a parser asks for all
    /// of them before it refuses anything.
    public struct Fields {
        let reader: JSONReader
        var log: FieldLog?
        /// Unknown names that could change the meaning of the request.
        var refused: [String] = []
        var invalidNames: [String] = []

        /// Makes a name known, for a parser that looks it up in `reader`.
        @inline(__always)
        func declare(_ name: StaticString) -> StaticString {
            log?.names.append(name)
            return name
        }

        mutating func required(_ name: StaticString, mayBeEmpty: Bool = false) -> String {
            guard let value = reader.string("data", declare(name)), mayBeEmpty || !value.isEmpty
            else {
                reject(name, mustBe: mayBeEmpty ? "a string" : "a string that is not empty")
                return ""
            }
            return value
        }

        /// A string that may be absent or null.
        mutating func optional(_ name: StaticString) -> String? {
            reader.string("data", declare(name)) ?? expectAbsent(name, or: "a string")
        }

        /// A non-negative integer that may be absent or null.
        mutating func optionalNumber(_ name: StaticString) -> UInt64? {
            ChatJSON.number(reader, declare(name))
                ?? expectAbsent(name, or: "an integer from 0 to 2^63 - 1")
        }

        /// A Boolean that may be absent or null.
        mutating func flag(_ name: StaticString) -> Bool {
            reader.bool("data", declare(name)) ?? expectAbsent(name, or: "true or false") ?? false
        }

        /// Any value as JSON; nil if it is absent or null.
        func json(_ name: StaticString) -> [UInt8]? { reader.nonNullText("data", declare(name)) }

        /// Returns nil, and rejects the field unless it is absent or null.
        mutating func expectAbsent<Value>(_ name: StaticString, or allowed: StaticString) -> Value?
        {
            let kind = reader.kind("data", name)
            if kind != .missing, kind != .null { reject(name, mustBe: allowed) }
            return nil
        }

        mutating func reject(_ name: StaticString, mustBe allowed: StaticString) {
            guard log != nil else { return invalidNames.append("\(name)") }
            let value = reader.text("data", name).map(excerpt) ?? "missing"
            reject("\(name)", because: "\(name) is \(value), but must be \(allowed).")
        }

        mutating func reject(_ names: String, because problem: String) {
            invalidNames.append(names)
            log?.problems.append(problem)
        }

        /// The error message for invalid or refused fields; `nil` if there are none.
        var errorMessage: String? {
            guard invalidNames.isEmpty else {
                return "Missing or invalid fields: " + invalidNames.joined(separator: ", ")
            }
            guard !refused.isEmpty else { return nil }
            return "Not understood, and without it the request would mean something else: "
                + refused.joined(separator: ", ")
        }

        /// The client's session and request number; nil if it leaves numbering to the node.
        mutating func numbering() -> RequestNumbering? {
            let session = optionalNumber("session_id")
            let number = optionalNumber("request")
            let acknowledged = optionalNumber("acknowledged_below")
            if let session, let number, number > 0, acknowledged ?? 0 <= number {
                return RequestNumbering(
                    session: SessionID(session), sequence: number,
                    acknowledgedBelow: acknowledged ?? 0)
            }
            if session != nil || number != nil || acknowledged != nil {
                reject(
                    "session_id with request and acknowledged_below",
                    because:
                        "session_id and request are needed together; request must be at least 1, and at least acknowledged_below."
                )
            }
            return nil
        }
    }

    /// The start of a JSON value, for an error.
    static func excerpt(_ json: [UInt8]) -> String {
        String(decoding: json.prefix(maximumEcho), as: UTF8.self)
            + (json.count > maximumEcho ? "..." : "")
    }
}
