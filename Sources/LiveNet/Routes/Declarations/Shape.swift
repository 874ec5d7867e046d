import LiveCodecs
import Protocols

/// The members of a JSON object that stands for a `Value`. One declaration both writes the object
/// and describes it:
///
/// ```swift
/// static let tally = Shape<Tally> {
///     $0.member("total", "The votes so far.") { $0.total }
///     $0.optional("winner", "Present once the vote has ended.") { $0.winner }
/// }
/// ```
///
/// The declaration runs for each object, and compiles to plain appends: its schemas are not
/// evaluated then, and nothing is allocated.
public struct Shape<Value>: Sendable {
    private let name: String?
    private let declare: @Sendable (Members) -> Void

    /// With a name, the object is a component of the OpenAPI description.
    public init(named name: String? = nil, _ declare: @escaping @Sendable (Members) -> Void) {
        self.name = name
        self.declare = declare
    }

    public var schema: Schema { .object(properties, named: name) }
    var properties: Schema.Properties { Members.described(by: declare) }

    /// Appends the members to an open object, which may have others already.
    func appendMembers(of value: Value, to json: inout [UInt8]) {
        withUnsafePointer(to: value) { value in
            withUnsafeMutablePointer(to: &json) { declare(.writing(value, $0)) }
        }
    }

    func append(_ value: Value, to json: inout [UInt8]) {
        json.append(UInt8(ascii: "{"))
        appendMembers(of: value, to: &json)
        json.append(UInt8(ascii: "}"))
    }

    func json(_ value: Value, reusing json: consuming [UInt8] = []) -> [UInt8] {
        if !json.isEmpty { json.removeAll(keepingCapacity: true) }
        json.reserveCapacity(256)
        append(value, to: &json)
        return json
    }

    public func response(_ value: Value, status: HTTPStatus = .ok) -> HTTPResponse {
        HTTPResponse(status, fields: .json, body: json(value))
    }

    func response(_ value: Value, in context: ResponseContext) -> HTTPResponse {
        HTTPResponse(.ok, fields: .json, body: json(value, reusing: context.takeBuffer()))
    }

    /// One page of a list of these objects.
    func page(_ name: StaticString, _ description: String) -> Shape<([Value], next: String?)> {
        .init {
            $0.list(name, of: self, description) { $0.0 }
            $0.member("next", .next) { $0.next }
        }
    }

    /// Receives a declaration, and is valid only while that runs.
    public enum Members {
        case writing(UnsafePointer<Value>, UnsafeMutablePointer<[UInt8]>)
        case describing(UnsafeMutablePointer<Schema.Properties>)
    }
}

extension Shape<Void> {
    /// An object that has only a `status`.
    public static func status(_ text: String) -> Shape { Shape { $0.status(text) } }
}

extension Shape.Members {
    /// A member that is always present, and null for nil. The schema may be just a description.
    @inline(__always)
    public func member<Part: SchemaValue>(
        _ name: StaticString, _ schema: @autoclosure () -> Schema, _ get: (Value) -> Part
    ) {
        custom(name, schema().describing(Part.schema)) { get($0).appendJSON(to: &$1) }
    }

    /// A member that is absent for nil.
    @inline(__always)
    public func optional<Part: SchemaValue>(
        _ name: StaticString, _ schema: @autoclosure () -> Schema, _ get: (Value) -> Part?
    ) {
        guard case .writing(let value, let json) = self else {
            return describe(["\(name)": schema().describing(Part.schema).optional])
        }
        guard let part = get(value.pointee) else { return }
        name.withUTF8Buffer { json.pointee.appendKey(UnsafeRawBufferPointer($0)) }
        part.appendJSON(to: &json.pointee)
    }

    /// A member with the name and the schema of a request's field.
    @inline(__always)
    func member<Part: SchemaValue>(_ field: AnyField, _ get: (Value) -> Part) {
        if case .writing = self { return optional(field) { .some(get($0)) } }
        describe([field.name: field.schema.describing(Part.schema)])
    }

    @inline(__always)
    func optional(_ field: @autoclosure () -> AnyField, _ get: (Value) -> (some SchemaValue)?) {
        guard case .writing(let value, let json) = self else {
            return describe([field().name: field().schema.optional])
        }
        guard let part = get(value.pointee) else { return }
        field().name.withBytes { json.pointee.appendKey($0) }
        part.appendJSON(to: &json.pointee)
    }

    /// A member that is either true or absent.
    @inline(__always)
    func flag(_ name: StaticString, _ schema: @autoclosure () -> Schema, _ get: (Value) -> Bool) {
        optional(name, schema()) { get($0) ? true : nil }
    }

    /// The constant `status` of a response.
    public func status(_ text: String) { member("status", .status(text)) { _ in text } }

    /// An array of objects.
    public func list<Items: Sequence>(
        _ name: StaticString, of shape: Shape<Items.Element>,
        _ description: @autoclosure () -> String, _ get: (Value) -> Items
    ) {
        custom(name, .array(shape.schema, description())) { value, json in
            json.list(get(value)) { shape.append($1, to: &$0) }
        }
    }

    /// A member whose value `append` writes.
    @inline(__always)
    func custom(
        _ name: StaticString, _ schema: @autoclosure () -> Schema,
        append: (Value, inout [UInt8]) -> Void
    ) {
        guard case .writing(let value, let json) = self else {
            return describe(["\(name)": schema()])
        }
        name.withUTF8Buffer { json.pointee.appendKey(UnsafeRawBufferPointer($0)) }
        append(value.pointee, &json.pointee)
    }

    /// All members of another shape.
    @inline(__always)
    public func include<Part>(_ shape: Shape<Part>, _ get: (Value) -> Part) {
        guard case .writing(let value, let json) = self else { return describe(shape.properties) }
        shape.appendMembers(of: get(value.pointee), to: &json.pointee)
    }

    /// The same, but they are absent for nil.
    @inline(__always)
    public func include<Part>(
        optional shape: @autoclosure () -> Shape<Part>, _ get: (Value) -> Part?
    ) {
        guard case .writing(let value, let json) = self else {
            return describe(shape().properties.optional)
        }
        if let part = get(value.pointee) { shape().appendMembers(of: part, to: &json.pointee) }
    }

    /// Members that are absent unless the condition holds.
    @inline(__always)
    public func when(_ condition: (Value) -> Bool, _ declare: (Self) -> Void) {
        guard case .writing(let value, _) = self else {
            return describe(Self.described(by: declare).optional)
        }
        if condition(value.pointee) { declare(self) }
    }

    fileprivate static func described(by declare: (Self) -> Void) -> Schema.Properties {
        var properties: Schema.Properties = [:]
        withUnsafeMutablePointer(to: &properties) { declare(.describing($0)) }
        return properties
    }

    private func describe(_ members: Schema.Properties) {
        if case .describing(let properties) = self { properties.pointee.all += members.all }
    }
}

extension [UInt8] {
    /// Appends `,"key":`, without the comma at the start of an object.
    @inline(__always)
    fileprivate mutating func appendKey(_ key: UnsafeRawBufferPointer) {
        appendKey(key, afterComma: last != UInt8(ascii: "{"))
    }
}
