import LiveCodecs
import LiveRoutes
import ProgramKit
import Protocols
import TerminalClient

/// A text table. On a terminal, long cells are truncated so that each row fits on one line; pipes
/// and files get them in full.
struct Table {
    private var rows: [[String]]

    init(_ header: [String]) { rows = [header] }

    mutating func add(_ row: [String]) { rows.append(row.map(Output.sanitized)) }

    var text: String {
        var widths = rows[0].indices.map { column in
            rows.map { TextWidth.columns(of: $0[column]) }.max() ?? 0
        }
        if let columns = Output.columns { widths = TextLayout.widths(widths, in: columns) }
        return rows.map { row in
            let cells = zip(row, widths).map { TextLayout.padded($0, to: $1) }
            let line = cells.joined(separator: "  ")
            return String(line.reversed().drop { $0 == " " }.reversed())
        }.joined(separator: "\n")
    }
}

extension NodeClient {
    /// A response nests users' values a few levels deeper than they were sent.
    private static func responseReader() -> JSONReader {
        JSONReader(maximumBytes: 256 << 20, maximumDepth: 64)
    }

    /// Sends a request and prints the response. Returns the exit code.
    func show(
        _ method: String, _ path: String, _ body: [UInt8] = [], _ format: (JSONReader) -> String
    ) throws -> Int32 {
        try show(try request(method, path, body), format)
    }

    /// Prints a response, verbatim with `--json` and otherwise formatted by `format`. Returns the
    /// exit code.
    func show(_ response: HTTPResponse, _ format: (JSONReader) -> String) throws -> Int32 {
        if isJSON {
            Output.line(String(decoding: response.body, as: UTF8.self))
            return response.status == .ok ? 0 : response.status.code < 500 ? 1 : 3
        }
        guard response.status == .ok else { return response.reportFailure() }
        let reader = Self.responseReader()
        try reader.parse(response.body)
        let output = format(reader)
        if !output.isEmpty { Output.line(output) }
        return 0
    }

    /// Prints a paginated list as one table. With `--json`, prints only the first page, which
    /// includes the cursor for the next. Returns the exit code.
    func list(
        _ path: String, _ header: [String], of key: StaticString, _ row: (JSONReader) -> [String]
    ) throws -> Int32 {
        try list(path, header) { reader, _, table in
            reader.forEach(key) {
                table.add(row(reader))
                return true
            }
        }
    }

    /// Like `list(_:_:of:_:)`, for rows that show users' JSON as it was sent.
    func list(
        _ path: String, of key: String, columns: KeyValuePairs<String, String>
    ) throws -> Int32 {
        try list(path, columns.map(\.key)) { _, body, table in
            for item in JSONObject(body).objects(key) { table.add(columns.map { item.cell($1) }) }
        }
    }

    /// Like `list(_:_:of:_:)`, but `addRows` gets each page, both parsed and as bytes.
    func list(
        _ path: String, _ header: [String], addRows: (JSONReader, [UInt8], inout Table) -> Void
    ) throws -> Int32 {
        guard !isJSON else { return try show("GET", path) { _ in "" } }
        var table = Table(header)
        var page = path
        while true {
            let response = try request("GET", page)
            guard response.status == .ok else { return response.reportFailure() }
            let reader = Self.responseReader()
            try reader.parse(response.body)
            addRows(reader, response.body, &table)
            guard let next = reader.string("next") else { break }
            page = "\(path)\(path.contains("?") ? "&" : "?")after=\(pathSegment(next))"
        }
        Output.line(table.text)
        return 0
    }
}

extension JSONObject {
    /// A member for a table: a string without its quotes, and nothing for null.
    func cell(_ name: String) -> String {
        string(name) ?? compactJSON(name).flatMap { $0 == "null" ? nil : $0 } ?? ""
    }

    /// The users on a page of a private room's list, with their roles.
    var usersWithRoles: [(name: String, role: String)] {
        let roles = object("roles")
        return values("users").map { ($0, roles?.string($0) ?? UserRole.editor.name) }
    }

    /// One line for each other member that has a value.
    func lines(except omitted: String) -> String { lines(names.filter { $0 != omitted }) }

    /// One line for each of these members that has a value.
    func lines(_ names: [String]) -> String {
        let width = names.map(\.count).max() ?? 0
        return names.filter { !cell($0).isEmpty }
            .map { TextLayout.padded($0, to: width + 2) + Output.sanitized(cell($0)) }
            .joined(separator: "\n")
    }
}
