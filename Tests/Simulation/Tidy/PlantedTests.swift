import Foundation
import Testing

/// Rules for the planted bugs. `make lint` checks that they apply to the sources and compile.
@Suite("Planted bugs")
struct PlantedTests {
    private static let root = URL(fileURLWithPath: TidyPackage.root)

    private static func read(_ path: String) throws -> String {
        try String(contentsOf: root.appendingPathComponent(path), encoding: .utf8)
    }

    private static func fileNames() throws -> [String] {
        let folder = root.appendingPathComponent("Tests/Simulation/Planted").path
        return try FileManager.default.contentsOfDirectory(atPath: folder).filter {
            $0.hasSuffix(".bug")
        }
    }

    /// Looks for `Suite/function` in the file of `Tests/Simulation` that is named after the suite.
    private static func exists(test: String) throws -> Bool {
        let parts = test.components(separatedBy: "/")
        let folder = root.appendingPathComponent("Tests/Simulation").path
        guard parts.count == 2,
            let file = try FileManager.default.subpathsOfDirectory(atPath: folder).first(where: {
                $0.hasSuffix("/\(parts[0]).swift")
            })
        else { return false }
        let suite = try read("Tests/Simulation/\(file)").components(
            separatedBy: "struct \(parts[0]) ")
        return suite.count == 2 && suite[1].containsBytes(of: "func \(parts[1])(")
    }

    @Test("a bug that is left to a unit test breaks no promise, and names a test that exists")
    func namedTestsExist() throws {
        for name in try Self.fileNames() {
            let lines = try Self.read("Tests/Simulation/Planted/\(name)").components(
                separatedBy: "\n")
            let test = lines.first { $0.hasPrefix("test: ") }?.dropFirst(6)
            #expect(lines.contains("expect: test") == (test != nil), "\(name)")
            guard let test else { continue }
            let exists = try Self.exists(test: String(test))
            #expect(exists && lines.contains { $0.hasPrefix("unpromised: ") }, "\(name)")
        }
    }

    @Test("every required bug is planted exactly once")
    func requiredBugsExist() throws {
        let required = [
            1...37, 39...56, 60...63, 70...70, 80...95, 110...123, 130...134, 140...147, 200...226,
            230...245, 260...265, 300...305, 310...315, 320...323, 330...334, 340...344, 350...364,
            400...414, 420...423, 430...431, 440...443, 450...451, 480...482, 490...490, 520...520,
            540...542, 550...555, 560...568, 570...578,
            580...585, 600...603, 610...612, 620...622, 630...633, 640...641, 650...652, 660...663,
            670...674, 681...684, 686...686, 700...714, 720...722, 730...733, 740...746, 760...768,
            780...795,
            797...808,
            901...901,
            903...910,
            921...922, 928...929, 931...931, 942...942,
            1000...1005, 1100...1103, 1110...1112, 1114...1116, 1130...1132,
            1200...1200, 1202...1203, 1205...1219, 1221...1223, 1300...1300,
            1310...1312,
            1320...1324,
            1330...1334,
            1340...1342,
            1350...1354,
            1360...1362,
            1400...1405,
            1410...1415,
            1420...1424,
            1430...1434,
            1440...1442,
            1450...1451,
            1460...1462,
            1500...1505,
            1510...1515,
            1520...1528,
            1530...1536,
            1540...1544,
            1550...1570, 1600...1604,
        ].flatMap { (range: ClosedRange<Int>) in range }
        let numbers = try Self.fileNames().compactMap { name in Int(name.prefix { $0 != "-" }) }
        #expect(numbers.sorted() == required)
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
