extension OpenAPI {
    /// JSON Schemas for parameters and bodies.
    ///
    /// A parameter has the same type on every route, so its name determines its schema. A body's
    /// schema is inferred from the route's example, with overrides for what one example cannot
    /// show. `OpenAPITests` validates real exchanges against the result.
    enum Schema {
        static let string = "{type: string}"
        static let object = "{type: object}"

        /// The schema of a query parameter or a header field.
        static func parameter(_ name: String) -> String {
            switch name {
            case "ttl", "wait", "timeout", "delay", "visibility": "{type: number, minimum: 0}"
            case "priority": "{type: integer, minimum: 0, maximum: 9}"
            case "max": "{type: integer, minimum: 1, maximum: 100}"
            case "attempts", "limit": "{type: integer, minimum: 1}"
            case "index", "Age", "Upload-Length", "Upload-Offset":
                "{type: integer, format: int64, minimum: 0}"
            case "unfinished", "refund": "{type: boolean}"
            case "lock_type": "{type: string, enum: [exclusive, shared]}"
            default: string
            }
        }

        /// True for a required header field.
        static func isRequired(_ name: String) -> Bool {
            name == "Upload-Length" || name == "Upload-Offset"
        }

        /// The routes whose body is optional.
        static let optionalBodies = ["image.begin", "member.add"]

        /// The schema of a request body with the fields of this example.
        static func request(_ example: String, of route: String) -> String {
            let fields = fields(of: example)
            let isOptional = optionalBodies.contains(route)
            return object(fields, required: isOptional ? [] : fields.map(\.name))
        }

        /// The schema of a response with the fields of this example.
        static func response(_ example: String, of route: String) -> String {
            var fields = fields(of: example)
            var required = fields.map(\.name)
            switch route {
            case "queue.send": fields.append(("duplicate", "{type: boolean}"))
            case "queue.take", "queue.receive":
                // With `max`, the messages come as a list. With `ack=auto`, they have no receipt.
                required = ["status", "queue", "node"]
                let message = object(
                    fields.filter { !required.contains($0.name) },
                    required: ["message", "id", "deliveries"])
                fields.append(("messages", "{type: array, items: \(message)}"))
            default: break
            }
            return object(fields, required: required)
        }

        private typealias Field = (name: String, schema: String)

        private static func object(_ fields: [Field], required: [String]) -> String {
            guard !fields.isEmpty else { return object }
            let properties = fields.map { "\($0.name): \($0.schema)" }.joined(separator: ", ")
            let names = required.isEmpty ? "" : "required: [\(required.joined(separator: ", "))], "
            return "{type: object, \(names)properties: {\(properties)}}"
        }

        private static func fields(of example: String) -> [Field] {
            var scanner = JSONScanner(Array(example.utf8))
            let members = ((try? scanner.members()) ?? nil) ?? []
            return members.map { member in
                (member.name, overrides[member.name] ?? inferred(from: scanner.text[member.value]))
            }
        }

        private static func inferred(from value: ArraySlice<UInt8>) -> String {
            switch value.first {
            case UInt8(ascii: "\""): string
            case UInt8(ascii: "["):
                "{type: array, items: \(value.contains(UInt8(ascii: "{")) ? object : string)}"
            case UInt8(ascii: "{"): object
            case UInt8(ascii: "t"), UInt8(ascii: "f"): "{type: boolean}"
            case UInt8(ascii: "n"): "{}"
            default:
                value.contains(UInt8(ascii: "."))
                    ? "{type: number}" : "{type: integer, format: int64}"
            }
        }

        private static let nullableString = #"{type: [string, "null"]}"#

        /// Schemas for the fields that have more forms than their example shows.
        private static let overrides: [String: String] = [
            "data": "{}", "message": "{}", "owner": nullableString, "leader": nullableString,
            "released_by": nullableString, "node": nullableString,
            "revoked": "{type: array, items: "
                + object(
                    [("name", string), ("issued_before", "{type: string, format: date-time}")],
                    required: ["name"]) + "}",
            "operations": "{type: array, items: "
                + object(
                    [("method", string), ("path", string), ("body", object)],
                    required: ["method", "path"]) + "}",
        ]
    }
}
