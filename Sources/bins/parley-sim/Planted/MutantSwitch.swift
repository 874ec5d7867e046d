/// Enables mutants. This build has none: `scripts/simulation/mutate.py` replaces this file in the copy of the
/// sources that contains them.
enum MutantSwitch {
    static let sites: [MutantSite] = []

    /// Enables one mutant, or none for 0.
    static func select(_ number: Int) {}

    /// The mutants that would have made a difference since the last call.
    static func takeReached() -> [Int] { [] }
}
