import ParleyKernel

/// A JSON object whose members keep their order, for the results that programs print.
public struct JSONFields: JSONValue, ExpressibleByDictionaryLiteral {
    private var members: [(name: String, value: any JSONValue)]

    public init(_ members: [(String, some JSONValue)]) {
        self.members = members.map { ($0, $1) }
    }

    public init(dictionaryLiteral members: (String, any JSONValue)...) { self.members = members }

    public static func += (fields: inout JSONFields, more: JSONFields) {
        fields.members += more.members
    }

    public func appendJSON(to json: inout [UInt8]) {
        json += JSONWriter.object { writer in
            for (name, value) in members {
                writer.key(name)
                writer.value(value)
            }
        }
    }

    /// The object on one line.
    public var line: String {
        var json: [UInt8] = []
        appendJSON(to: &json)
        return String(decoding: json, as: UTF8.self)
    }
}

/// A value that is already formatted as JSON, such as a number with a fixed count of decimals.
public struct JSONLiteral: JSONValue {
    private let text: String

    public init(_ text: String) { self.text = text }

    public func appendJSON(to json: inout [UInt8]) { json += text.utf8 }
}
