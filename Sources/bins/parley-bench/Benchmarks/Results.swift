import ProgramKit

/// Prints the line of JSON that scripts read.
func printResult(of benchmark: String, _ fields: JSONFields) {
    var result: JSONFields = ["benchmark": benchmark]
    result += fields
    Output.line(result.line)
}

/// A table whose rows are printed as they are measured.
struct ResultTable {
    private let widths: [Int]

    /// Prints the header, from the title and width of each column. As in `printf`, a negative width
    /// aligns the column to the left.
    init(_ columns: KeyValuePairs<String, Int>) {
        widths = columns.map(\.value)
        printRow(columns.map(\.key))
    }

    func printRow(_ cells: [String]) {
        precondition(cells.count == widths.count)
        Output.line(zip(cells, widths).map(column).joined())
    }
}

/// Pads a string with spaces: on the left, or on the right if `width` is negative.
func column(_ text: String, _ width: Int) -> String {
    let padding = String(repeating: " ", count: max(0, abs(width) - text.count))
    return width < 0 ? text + padding : padding + text
}

/// Formats a number with a fixed count of decimals, without Foundation.
func fixed(_ value: Double, _ decimals: Int = 2) -> String {
    guard value.isFinite else { return "0" }
    var scale = 1.0
    for _ in 0..<decimals { scale *= 10 }
    let total = Int64((value.magnitude * scale).rounded())
    let integer = "\(value < 0 ? "-" : "")\(total / Int64(scale))"
    guard decimals > 0 else { return integer }
    let fraction = String(total % Int64(scale))
    return integer + "." + String(repeating: "0", count: decimals - fraction.count) + fraction
}

extension JSONLiteral {
    init(_ value: Double, decimals: Int = 2) { self.init(fixed(value, decimals)) }
}

/// Formats nanoseconds as milliseconds, without the unit.
func milliseconds(_ nanoseconds: Int64, _ decimals: Int = 2) -> String {
    fixed(Double(nanoseconds) / 1e6, decimals)
}
