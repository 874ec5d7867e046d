import Foundation
import Testing

/// Reads `Tests/Promises/Interface.txt`, which lists the stable interface in sections.
enum Interface {
    /// One line, and the indented lines below it.
    struct Entry {
        let number: Int
        let text: String
        var details: [String] = []
    }

    static func section(_ name: String) throws -> [Entry] {
        let text = String(
            decoding: contents(of: package + "/Tests/Promises/Interface.txt"), as: UTF8.self)
        var entries: [Entry] = []
        var isMeant = false
        for (place, line) in text.split(separator: "\n", omittingEmptySubsequences: false)
            .enumerated()
        {
            if line.hasPrefix("== ") {
                isMeant = line.dropFirst(3) == name
            } else if isMeant, line.hasPrefix("  "), !entries.isEmpty {
                entries[entries.count - 1].details.append(String(line.dropFirst(2)))
            } else if isMeant, !line.isEmpty, !line.hasPrefix("#") {
                entries.append(Entry(number: place + 1, text: String(line)))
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
        Programs rely on this. Let the old form go on working beside the new one (docs/Promises.md).
        """
    }

    /// The failure message for an addition that has no entry yet.
    static func unlisted(_ what: String) -> Comment {
        "\(what) is new: add a line that uses it to Tests/Promises/Interface.txt, so that it stays"
    }
}

/// A JSON value, compared the way clients read it: known fields are checked and others are ignored.
indirect enum JSONForm: Decodable {
    case null
    case bool(Bool)
    case number(String)
    case text(String)
    case list([JSONForm])
    case object([String: JSONForm])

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
        } else if let list = try? value.decode([JSONForm].self) {
            self = .list(list)
        } else {
            self = .object(try value.decode([String: JSONForm].self))
        }
    }

    init(_ text: some StringProtocol) throws {
        self = try JSONDecoder().decode(JSONForm.self, from: Data(text.utf8))
    }

    /// Describes what a client written for this value would miss in `other`; nil if nothing.
    ///
    /// Numbers may differ, and so may strings that contain a digit, such as IDs and times. Each
    /// element of a list must match some element of the other list. A null matches any value.
    func missing(in other: JSONForm, _ path: String = "the answer") -> String? {
        switch (self, other) {
        case (.null, _), (.number, .number): return nil
        case (.bool(let mine), .bool(let other)) where mine == other: return nil
        case (.text(let mine), .text(let other))
        where mine == other || mine.contains(where: \.isNumber): return nil
        case (.list(let mine), .list(let others)):
            for element in mine {
                let faults = others.map { element.missing(in: $0, path + "[]") }
                guard faults.contains(nil) else { return faults.first ?? "\(path) is empty" }
            }
            return nil
        case (.object(let mine), .object(let others)):
            for (name, value) in mine.sorted(by: { $0.key < $1.key }) {
                guard let other = others[name] else { return "\(path) has no \(name)" }
                if let fault = value.missing(in: other, "\(path).\(name)") { return fault }
            }
            return nil
        default: return "\(path) is \(other), not \(self)"
        }
    }
}

/// Values captured from earlier responses for later requests: `$token` is the latest field named
/// `token`.
struct AnswerMemory {
    private var values: [String: String] = [:]

    subscript(name: String) -> String? {
        get { values[name] }
        set { values[name] = newValue }
    }

    mutating func take(_ form: JSONForm, as name: String = "") {
        switch form {
        case .text(let value), .number(let value): values[name] = value
        case .list(let elements): for element in elements { take(element, as: name) }
        case .object(let fields): for (name, value) in fields { take(value, as: name) }
        case .null, .bool: break
        }
    }

    func filled(_ text: String) -> String {
        text.replacing(#/\$([a-z_]+)/#) { values[String($0.output.1)] ?? String($0.output.0) }
    }
}
