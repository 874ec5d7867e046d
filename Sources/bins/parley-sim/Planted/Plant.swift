/// Enables planted bugs. This build has none: `scripts/simulation/plant.py` replaces this file in the copy of
/// the sources that contains them.
enum Plant {
    static let bugs: [PlantedBug] = []

    /// Enables one bug. Returns false if no bug has that number.
    static func select(_ number: Int) -> Bool { false }
}
