import Foundation
import SimNet
import Testing

/// The planted bugs must apply to the current sources, or the kill matrix would test nothing.
@Suite("Planted bugs")
struct PlantedTests {
    private struct Edit {
        var file: String
        var find: String
        var put: String
    }

    private struct Bug {
        var name: String
        var number: Int
        var edits: [Edit]
    }

    private static let root = URL(fileURLWithPath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

    private static func read(_ path: String) throws -> String {
        try String(contentsOf: root.appendingPathComponent(path), encoding: .utf8)
    }

    private static func bugs() throws -> [Bug] {
        let folder = root.appendingPathComponent("Tests/Planted").path
        let names = try FileManager.default.contentsOfDirectory(atPath: folder).sorted()
        return try names.filter { $0.hasSuffix(".bug") }.map { name in
            try parse(name, read("Tests/Planted/\(name)"))
        }
    }

    private static func parse(_ name: String, _ text: String) throws -> Bug {
        var bug = Bug(name: name, number: 0, edits: [])
        var file = ""
        var find: [Substring]?
        var put: [Substring]?
        for line in text.split(separator: "\n", omittingEmptySubsequences: false) {
            if put != nil {
                if line == ">>>>" {
                    bug.edits.append(
                        Edit(
                            file: file, find: find!.joined(separator: "\n"),
                            put: put!.joined(separator: "\n")))
                    (find, put) = (nil, nil)
                } else {
                    put!.append(line)
                }
            } else if find != nil {
                if line == "====" { put = [] } else { find!.append(line) }
            } else if line == "<<<<" {
                find = []
            } else if line.hasPrefix("file: ") {
                file = String(line.dropFirst(6))
            } else if line.hasPrefix("number: ") {
                bug.number = try #require(Int(line.dropFirst(8)))
            }
        }
        try #require(find == nil, "the last edit of \(name) does not end")
        return bug
    }

    @Test("the text that a planted bug replaces occurs exactly once in its file")
    func textsAreFound() throws {
        var sources: [String: String] = [:]
        for bug in try Self.bugs() {
            #expect(!bug.edits.isEmpty, "\(bug.name) changes nothing")
            for edit in bug.edits {
                let source = try sources[edit.file] ?? Self.read(edit.file)
                sources[edit.file] = source
                let count = source.components(separatedBy: edit.find).count - 1
                #expect(count == 1, "\(bug.name): found \(count) times: \(edit.find)")
            }
        }
    }

    @Test("no two planted bugs change the same text")
    func editsDoNotOverlap() throws {
        var edited: [String: [(range: Range<String.Index>, bug: String)]] = [:]
        for bug in try Self.bugs() {
            for edit in bug.edits {
                let source = try Self.read(edit.file)
                guard let range = source.range(of: edit.find) else { continue }
                for other in edited[edit.file] ?? [] {
                    #expect(!other.range.overlaps(range), "\(other.bug) and \(bug.name) collide")
                }
                edited[edit.file, default: []].append((range, bug.name))
            }
        }
    }

    @Test("a planted bug's number matches its file name and the number that enables it")
    func numbersMatch() throws {
        for bug in try Self.bugs() {
            #expect(Int(bug.name.prefix { $0 != "-" }) == bug.number, "\(bug.name)")
            let checksNumber = bug.edits.contains { $0.put.contains("Planted.is(\(bug.number))") }
            #expect(checksNumber, "\(bug.name) never checks its number")
        }
    }

    @Test("only a bug that breaks no promise expects a step model")
    func promisesNeedNoStepModel() throws {
        let models = Set(StepChecker().exercised.map(\.name))
        for bug in try Self.bugs() {
            let lines = try Self.read("Tests/Planted/\(bug.name)").components(separatedBy: "\n")
            guard !lines.contains(where: { $0.hasPrefix("unpromised: ") }) else { continue }
            let line = try #require(lines.first { $0.hasPrefix("expect: ") })
            let expected = line.dropFirst(8).components(separatedBy: ", ")
            #expect(models.isDisjoint(with: expected), "\(bug.name)")
        }
    }

    @Test("every required bug is planted exactly once")
    func requiredBugsExist() throws {
        let required = [
            1...37, 39...56, 60...63, 70...70, 80...95, 110...123, 130...134, 140...147, 200...226,
            230...246, 260...265, 300...305, 310...315, 320...323, 330...334, 340...345, 350...364,
            400...414, 420...423, 430...431, 440...443, 450...451, 480...482, 490...490, 520...520,
            540...542, 550...555, 560...568, 570...578,
            580...585, 600...603, 610...612, 620...622, 630...633, 640...641, 650...652, 660...663,
            670...673,
        ].flatMap { (range: ClosedRange<Int>) in range }
        #expect(try Self.bugs().map(\.number).sorted() == required)
    }

    @Test("the sources do not refer to planted bugs")
    func sourcesAreClean() throws {
        for folder in ["Sources/Protocols", "Sources/SimNet", "Sources/LiveNet"] {
            let path = Self.root.appendingPathComponent(folder).path
            let names = FileManager.default.enumerator(atPath: path)
            while let name = names?.nextObject() as? String {
                guard name.hasSuffix(".swift") else { continue }
                #expect(
                    !(try Self.read("\(folder)/\(name)")).containsBytes(of: "Planted."), "\(name)")
            }
        }
    }
}
