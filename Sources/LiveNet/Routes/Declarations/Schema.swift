import Protocols

/// The JSON Schema of a field. Calling it adds the description: `.integer("The job's priority.")`.
public struct Schema: Sendable {
    /// The members of an object, in order.
    public struct Properties: ExpressibleByDictionaryLiteral, Sendable {
        var all: [(name: String, schema: Schema)]
        var requiredNames: [String] { all.filter { !$0.schema.isOptional }.map(\.name) }

        public init(dictionaryLiteral members: (String, Schema)...) { all = members }

        init(_ members: [(String, Schema)]) { all = members }

        /// The same members, each of which may be absent.
        var optional: Properties { Properties(all.map { ($0.name, $0.schema.optional) }) }

        static func + (left: Properties, right: Properties) -> Properties {
            Properties(left.all + right.all)
        }
    }

    /// Nil allows any value.
    private var type: String?
    /// Further entries of the schema, in YAML.
    var keywords: [String] = []
    private(set) var description = ""
    private(set) var properties: Properties = [:]
    /// For an array, the one schema of its elements.
    private var items: [Schema] = []
    /// The name under which several routes share this object.
    private var name: String?
    private var isNullable = false
    private var isOptional = false
    private var isClosed = false

    public static let any = Schema()
    public static let string = Schema(type: "string")
    public static let boolean = Schema(type: "boolean")
    /// Without a format, generated clients use 32 bits.
    public static let number = Schema(type: "number", keywords: ["format: double"])
    public static let integer = Schema(type: "integer", keywords: ["format: int64"])
    public static let time = Schema(type: "string", keywords: ["format: date-time"])
    /// A body that is not text.
    public static let bytes = Schema(type: "string", keywords: ["format: binary"])

    public static func choice(_ names: [String]) -> Schema { string.with("enum", names) }

    public static func array(_ element: Schema, _ description: String = "") -> Schema {
        Schema(type: "array", description: description, items: [element])
    }

    public static func object(_ properties: Properties, named name: String? = nil) -> Schema {
        Schema(type: "object", properties: properties, name: name)
    }

    /// An object whose member names are data.
    static func map(of value: Schema) -> Schema {
        Schema(type: "object", keywords: ["additionalProperties: \(value.text)"])
    }

    /// The `status` member of a response.
    public static func status(_ values: String...) -> Schema { choice(values)("The outcome.") }

    /// The `next` member of a page.
    static let next = string("The `after` of the next page, or null on the last one.").nullable

    public func callAsFunction(_ description: String) -> Schema {
        setting(\.description, description)
    }

    /// Completes this schema with what the type of its value implies.
    func describing(_ value: Schema) -> Schema {
        type == nil && keywords.isEmpty ? value(description) : value.isNullable ? nullable : self
    }

    /// The value may be null.
    public var nullable: Schema { setting(\.isNullable, true) }
    /// The member may be absent.
    public var optional: Schema { setting(\.isOptional, true) }

    /// An object in a request. Those in responses may gain members, which generated clients accept
    /// only if the schema says so.
    var closed: Schema { setting(\.isClosed, true) }

    public func with(_ keyword: String, _ value: some JSONValue) -> Schema {
        setting(\.keywords, keywords + ["\(keyword): \(Self.literal(value))"])
    }

    /// `measure` is `Length` or `Items`.
    func bounded(_ measure: String, _ counts: ClosedRange<Int>) -> Schema {
        with("min" + measure, counts.lowerBound).with("max" + measure, counts.upperBound)
    }

    private func setting<Value>(_ path: WritableKeyPath<Schema, Value>, _ value: Value) -> Schema {
        var schema = self
        schema[keyPath: path] = value
        return schema
    }

    // MARK: YAML

    /// The schema on one line. A named object is a reference to one of `components`.
    var text: String {
        var entries = description.isEmpty ? [] : ["description: \(Self.literal(description))"]
        if let name {
            let reference = "$ref: \"#/components/schemas/\(name)\""
            entries.append(isNullable ? "anyOf: [{\(reference)}, {type: \"null\"}]" : reference)
            return Self.mapping(entries)
        }
        if let type { entries.append(isNullable ? "type: [\(type), \"null\"]" : "type: \(type)") }
        entries += keywords + items.map { "items: \($0.text)" }
        let required = properties.requiredNames
        if !required.isEmpty { entries.append("required: [\(required.joined(separator: ", "))]") }
        let members = properties.all.map { "\($0.name): \($0.schema.text)" }
        if !members.isEmpty {
            entries.append("properties: \(Self.mapping(members))")
            if !isClosed { entries.append("additionalProperties: true") }
        }
        return Self.mapping(entries)
    }

    /// The definitions of the named objects in this schema.
    var components: [String] {
        let definition = Schema.object(properties).setting(\.isClosed, isClosed)
        let own = name.map { ["\($0): \(definition.text)"] } ?? []
        return own + (items + properties.all.map(\.schema)).flatMap(\.components)
    }

    static func mapping(_ entries: [String]) -> String { "{\(entries.joined(separator: ", "))}" }

    static func literal(_ value: some JSONValue) -> String {
        var json: [UInt8] = []
        value.appendJSON(to: &json)
        return String(decoding: json, as: UTF8.self)
    }
}

/// A description alone, for a member of a `Shape`.
extension Schema: ExpressibleByStringInterpolation {
    public init(stringLiteral description: String) { self.init(description: description) }
}
