import Foundation
import Testing

@testable import IntegrationSupport

/// Reads `Tests/Integration/Promises/Interface.txt`, which lists the stable interface in sections.
enum Interface {
    /// One line, and the indented lines below it.
    struct Entry {
        let number: Int
        let text: String
        var details: [String] = []
    }

    static func section(_ name: String) throws -> [Entry] {
        let text = String(
            decoding: contents(of: package + "/Tests/Integration/Promises/Interface.txt"),
            as: UTF8.self)
        var entries: [Entry] = []
        var isInSection = false
        for (index, line) in text.split(separator: "\n", omittingEmptySubsequences: false)
            .enumerated()
        {
            if line.hasPrefix("== ") {
                isInSection = line.dropFirst(3) == name
            } else if isInSection, line.hasPrefix("  "), !entries.isEmpty {
                entries[entries.count - 1].details.append(String(line.dropFirst(2)))
            } else if isInSection, !line.isEmpty, !line.hasPrefix("#") {
                entries.append(Entry(number: index + 1, text: String(line)))
            }
        }
        guard !entries.isEmpty else { throw LiveFailure("Interface.txt has no section \(name)") }
        return entries
    }

    /// The failure message for a change that breaks an entry.
    static func broken(_ entry: Entry, _ why: some Any) -> Comment {
        """
        Interface.txt:\(entry.number): \(entry.text)
        \(String(describing: why))
        Programs rely on this. A deliberate break needs a step in CHANGELOG.md (docs/Promises.md).
        """
    }

    /// The failure message for an addition that has no entry yet.
    static func unlisted(_ what: String) -> Comment {
        "\(what) is new: add a line that uses it to Tests/Integration/Promises/Interface.txt, to keep it stable"
    }
}

/// A JSON value, compared the way clients read it: known fields are checked and others are ignored.
indirect enum JSONShape: Decodable {
    case null
    case bool(Bool)
    case number(String)
    case text(String)
    case list([JSONShape])
    case object([String: JSONShape])

    init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        if value.decodeNil() {
            self = .null
        } else if let flag = try? value.decode(Bool.self) {
            self = .bool(flag)
        } else if let number = try? value.decode(UInt64.self) {
            self = .number("\(number)")
        } else if let number = try? value.decode(Double.self) {
            self = .number("\(number)")
        } else if let text = try? value.decode(String.self) {
            self = .text(text)
        } else if let list = try? value.decode([JSONShape].self) {
            self = .list(list)
        } else {
            self = .object(try value.decode([String: JSONShape].self))
        }
    }

    init(_ text: some StringProtocol) throws {
        self = try JSONDecoder().decode(JSONShape.self, from: Data(text.utf8))
    }

    /// Describes what a client written for this value would miss in `other`; nil if nothing.
    ///
    /// Numbers may differ, and so may strings that contain a digit, such as IDs and times. Each
    /// element of a list must match some element of the other list. A null matches any value.
    func missing(in other: JSONShape, _ path: String = "the answer") -> String? {
        switch (self, other) {
        case (.null, _), (.number, .number): return nil
        case (.bool(let expected), .bool(let other)) where expected == other: return nil
        case (.text(let expected), .text(let other))
        where expected == other || expected.contains(where: \.isNumber): return nil
        case (.list(let expected), .list(let others)):
            for element in expected {
                let mismatches = others.map { element.missing(in: $0, path + "[]") }
                guard mismatches.contains(nil) else {
                    return mismatches.first ?? "\(path) is empty"
                }
            }
            return nil
        case (.object(let expected), .object(let others)):
            for (name, value) in expected.sorted(by: { $0.key < $1.key }) {
                guard let other = others[name] else { return "\(path) has no \(name)" }
                if let mismatch = value.missing(in: other, "\(path).\(name)") { return mismatch }
            }
            return nil
        default: return "\(path) is \(other), not \(self)"
        }
    }
}

/// Values captured from earlier responses for later requests: `$token` is the latest field named
/// `token`.
struct CapturedValues {
    private var values: [String: String] = [:]

    subscript(name: String) -> String? {
        get { values[name] }
        set { values[name] = newValue }
    }

    mutating func capture(_ shape: JSONShape, as name: String = "") {
        switch shape {
        case .text(let value), .number(let value): values[name] = value
        case .list(let elements): for element in elements { capture(element, as: name) }
        case .object(let fields): for (name, value) in fields { capture(value, as: name) }
        case .null, .bool: break
        }
    }

    func substituted(_ text: String) -> String {
        text.replacing(#/\$([a-z_]+)/#) { values[String($0.output.1)] ?? String($0.output.0) }
    }
}
