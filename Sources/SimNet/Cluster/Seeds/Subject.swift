/// What some seeds are about: a row of the table in `Subjects.swift`.
///
/// One subject of a seed says what its clients do, and another what goes wrong. Some seeds have a
/// second subject of faults, so that combinations occur that no row plans.
package struct Subject: Sendable {
    package let name: String
    package let summary: String
    /// How often it is picked, relative to the other subjects of its half of the table.
    package let weight: Int
    package let mixes: [Mix]
    /// For a subject of faults, the subjects of clients that three of its seeds in four have.
    let partners: [String]
    /// What at least one of its seeds in `factsInOneOf` must reach. See `Statistics.count(of:)`.
    package let facts: [String]
    let draws: Draws

    /// It always has one of its partners, and no second subject of faults.
    private let isExclusive: Bool

    private var standsAlone: Bool { isExclusive || mixes.contains(.calm) }

    package static let factsInOneOf = 20

    package static let all = clients + faults

    /// The mixes whose seeds may have any subject of clients.
    static let generalMixes: [Mix] = [.swarm, .calm, .network, .disk, .crash, .bytes, .members]

    init(
        _ name: String, _ summary: String, weight: Int, mixes: [Mix], partners: String = "",
        reaches facts: String, isExclusive: Bool = false, draws: Draws
    ) {
        self.name = name
        self.summary = summary
        self.weight = weight
        self.mixes = mixes
        self.partners = partners.split(separator: " ").map(String.init)
        self.facts = facts.split(whereSeparator: \.isWhitespace).map(String.init)
        self.isExclusive = isExclusive
        self.draws = draws
    }

    /// The subjects of a seed: that of its clients, and one or two of faults.
    package static func of(seed: UInt64, in mix: Mix) -> [Subject] {
        var prng = Stream.subjects.prng(seed)
        let possible = faults.filter { $0.mixes.contains(mix) }
        let fault = pick(from: possible, &prng)
        let candidates = clients.filter { $0.mixes.contains(mix) }
        let partners = fault.partners.compactMap { name in candidates.first { $0.name == name } }
        let hasPartner = !partners.isEmpty && (prng.chance(3, in: 4) || fault.isExclusive)
        let client = hasPartner ? prng.pick(partners) : pick(from: candidates, &prng)
        let second = pick(from: possible, &prng)
        let hasSecond =
            prng.chance(1, in: 4) && second.name != fault.name
            && ![fault, second].contains(where: \.standsAlone)
        // The first subject draws last, so that its choices hold.
        return hasSecond ? [client, second, fault] : [client, fault]
    }

    private static func pick(from subjects: [Subject], _ prng: inout Prng) -> Subject {
        var rest = prng.int(in: 0..<subjects.reduce(0) { $0 + $1.weight })
        for subject in subjects.dropLast() {
            rest -= subject.weight
            if rest < 0 { return subject }
        }
        return subjects[subjects.count - 1]
    }
}
