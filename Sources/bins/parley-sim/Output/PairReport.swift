import SimNet

/// The output of `--pairs`: the empty groups with their reasons, then each other empty pair.
func printPairs(_ coverage: PairCoverage) {
    let pairs = coverage.pairs
    var empty = pairs.filter { $0.runs == 0 }
    print(
        "pairs: \(pairs.count - empty.count) of \(pairs.count) reached, "
            + "\(pairs.count { $0.runs >= 10 }) by ten seeds or more")
    for gap in PairGap.all {
        let before = empty.count
        empty.removeAll { gap.contains($0.row, $0.circumstance) }
        if empty.count < before { print("  \(before - empty.count) empty: \(gap.reason)") }
    }
    print("  \(empty.count) empty for no known reason; more seeds may reach them")
    for circumstance in Circumstance.allCases {
        let rows = empty.filter { $0.circumstance == circumstance }.map(\.row)
        if !rows.isEmpty { print("    \(circumstance): \(joinedNames(rows))") }
    }
}
