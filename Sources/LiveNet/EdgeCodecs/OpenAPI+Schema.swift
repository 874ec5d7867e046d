extension OpenAPI {
    /// JSON Schemas for parameters and bodies.
    ///
    /// A parameter nearly always has the same type on every route, so its name determines its
    /// schema. A body's
    /// schema is inferred from the route's example, with overrides for what one example cannot
    /// show. `OpenAPITests` validates real exchanges against the result.
    enum Schema {
        static let string = "{type: string}"
        static let object = "{type: object}"

        /// The schema of a query parameter or a header field.
        static func parameter(_ name: String, of route: String = "") -> String {
            switch name {
            case "after" where route == "room.history", "before", "epoch", "revision":
                "{type: integer, format: int64, minimum: 0}"
            case "delay": "{type: number, minimum: 0, maximum: 316224000}"
            case "keep": "{type: number, minimum: 0, maximum: 2592000}"
            case "group", "dedup", "key": "{type: string, minLength: 1, maxLength: 255}"
            case "ttl", "wait", "timeout", "visibility", "time_limit", "backoff":
                "{type: number, minimum: 0}"
            case "by": "{type: integer, format: int64}"
            case "state": "{type: string, enum: [ready, delayed, active, dead, done]}"
            case "priority": "{type: integer, minimum: 0, maximum: 9}"
            case "max": "{type: integer, minimum: 1, maximum: 100}"
            case "attempts", "limit": "{type: integer, minimum: 1}"
            case "index", "Age", "Upload-Length", "Upload-Offset":
                "{type: integer, format: int64, minimum: 0}"
            case "unfinished", "refund", "replace", "provisional", "paused": "{type: boolean}"
            case "lock_type": "{type: string, enum: [exclusive, shared]}"
            case "role": "{type: string, enum: [reader, poster, editor]}"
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
            let required: [String] =
                switch route {
                case "queue.ack", "queue.nack", "queue.extend": ["receipt"]
                case "queue.schedule": ["data"]
                case "queue.source": ["rooms"]
                case "queue.configure", "room.edit": []
                case "room.create": ["room_name"]
                case "room.publish": ["content"]
                case "room.markRead": ["sequence_number"]
                case "room.signal", "user.signal": ["name"]
                default: optionalBodies.contains(route) ? [] : fields.map(\.name)
                }
            return object(described(fields, of: route), required: required)
        }

        /// The schema of a response with the fields of this example.
        static func response(_ example: String, of route: String) -> String {
            var fields = fields(of: example)
            var required = fields.map(\.name)
            switch route {
            case "queue.send": fields += self.fields(of: #"{"duplicate": true, "replaced": ""}"#)
            case "room.create", "room.get":
                fields += self.fields(
                    of: #"{"epoch": 1, "read_sequence_number": 0, "unread_count": 0, "#
                        + #""closed": true, "role": ""}"#)
            case "room.addUser": fields.append(("role", string))
            case "room.users": fields.append(("roles", object))
            case "room.message":
                fields += self.fields(
                    of:
                        #"{"epoch": 1, "data": {}, "revision": 1, "edited_at": "", "deleted": true}"#
                )
            case "room.publish":
                fields += self.fields(of: #"{"epoch": 1, "client_message_id": ""}"#)
            case "room.history", "room.changes", "room.edit", "room.deleteMessage", "room.markRead":
                fields += self.fields(of: #"{"epoch": 1}"#)
            case "queue.job", "queue.jobByKey":
                fields += self.fields(of: #"{"result_dropped": true, "key": "", "at": ""}"#)
            case "cache.increment": fields.append(("ttl", "{type: number}"))
            case "queue.take", "queue.receive":
                fields += self.fields(
                    of: #"{"attempts": 5, "group": "", "time_limit": 1, "backoff": 1, "#
                        + #""schedule": "", "scheduled_at": "", "provisional": true, "key": ""}"#)
                // With `max`, the messages come as a list. With `ack=auto`, they have no receipt.
                required = ["status", "queue", "node"]
                let message = object(
                    fields.filter { !required.contains($0.name) },
                    required: ["message", "id", "deliveries"])
                fields.append(("messages", "{type: array, items: \(message)}"))
            default: break
            }
            return object(described(fields, of: route), required: required)
        }

        typealias Field = (name: String, schema: String)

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
        private static let nullableNumber = #"{type: [number, "null"]}"#

        /// Schemas for the fields that have more forms than their example shows.
        private static let overrides: [String: String] = [
            "data": "{}", "message": "{}", "owner": nullableString, "leader": nullableString,
            "released_by": nullableString, "node": nullableString,
            "result": "{}", "progress": "{}", "error": nullableString, "group": nullableString,
            "schedule": nullableString, "scheduled_at": nullableString, "cron": nullableString,
            "timezone": nullableString, "creator": nullableString, "next_run": nullableString,
            "last_run": nullableString, "last_job": nullableString, "every": nullableNumber,
            "keep": nullableNumber, "time_limit": nullableNumber, "backoff": nullableNumber,
            "started_ago": nullableNumber, "finished_ago": nullableNumber, "due_in": nullableNumber,
            "start_at": nullableString, "end_at": nullableString,
            "rate": #"{type: [integer, "null"]}"#, "per": "{type: number}",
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
