import ProgramKit

@preconcurrency import Glibc

/// Captures the call stack of a trap, and translates it into source lines.
///
/// An optimized program traps with a single instruction, and prints nothing. The reason, the file
/// and the line are only in its debug information, and a precondition's message only in the source.
struct CallStack {
    struct Frame {
        var function: String
        var file: String
        var line: Int
    }

    /// What failed, such as `precondition failure` or `arithmetic overflow`. Nil if the runtime has
    /// printed that itself.
    private(set) var reason: String?
    /// Innermost first. Those of the standard library are left out if there are line numbers.
    private(set) var frames: [Frame] = []

    // MARK: Capturing

    private typealias Backtrace = @convention(c) (UnsafeMutablePointer<UInt>, Int32) -> Int32

    static let maxDepth = 48
    private nonisolated(unsafe) static let addresses =
        UnsafeMutablePointer<UInt>.allocate(capacity: maxDepth)
    private nonisolated(unsafe) static var backtrace: Backtrace?
    private nonisolated(unsafe) static var programRange: Range<UInt> = 0..<0

    /// Does everything that allocates. That includes the first call of `backtrace`.
    static func prepare() {
        var file = stat()
        stat("/proc/self/exe", &file)
        // The program is the lowest mapping.
        let maps = (Files.contents(of: "/proc/self/maps") ?? []).prefix { $0 != UInt8(ascii: "-") }
        let start = UInt(String(decoding: maps, as: UTF8.self), radix: 16) ?? 0
        programRange = start..<start + UInt(file.st_size)
        // The Glibc module lacks execinfo.h.
        backtrace = dlsym(nil, "backtrace").map { unsafeBitCast($0, to: Backtrace.self) }
        _ = backtrace?(addresses, 1)
    }

    /// In a signal handler, calls `body` with the offset in the program of each interrupted
    /// instruction, innermost first.
    static func forEachOffset(_ body: (UInt64) -> Void) {
        let count = Int(backtrace?(addresses, Int32(maxDepth)) ?? 0)
        // The handler's own frames end at the system's return trampoline.
        var first = 0
        while first < count, programRange.contains(addresses[first]) { first += 1 }
        first += 1
        for index in min(first, count)..<count where programRange.contains(addresses[index]) {
            // A return address belongs to the instruction after the call.
            body(UInt64(addresses[index] - programRange.lowerBound) - (index == first ? 0 : 1))
        }
    }

    // MARK: Symbolizing

    /// Has no frames if `llvm-symbolizer`, which comes with Swift, is missing.
    init(offsets: [UInt64]) {
        let arguments = offsets.map { " 0x\(String($0, radix: 16))" }.joined()
        let command = "llvm-symbolizer -e /proc/\(getpid())/exe\(arguments) </dev/null"
        guard let output = popen(command, "r") else { return }
        var bytes: [UInt8] = []
        while case let byte = fgetc(output), byte != EOF { bytes.append(UInt8(byte)) }
        pclose(output)
        // Each frame has a line with its function, and one with `file:line:column`.
        var lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")[...]
        while let function = lines.popFirst(), let place = lines.popFirst() {
            let prefix = "Swift runtime failure: "
            guard !function.hasPrefix(prefix) else {
                reason = reason ?? String(function.dropFirst(prefix.count))
                continue
            }
            let parts = place.split(separator: ":").dropLast()
            frames.append(
                Frame(
                    function: Self.demangled(String(function)),
                    file: parts.dropLast().joined(separator: ":"),
                    line: parts.last.flatMap { Int($0) } ?? 0))
        }
        let located = frames.filter { $0.line > 0 && $0.file.hasSuffix(".swift") }
        if !located.isEmpty { frames = located }
    }

    /// The function's qualified name, without its signature.
    private static func demangled(_ symbol: String) -> String {
        guard let text = swiftDemangle(symbol, UInt(symbol.utf8.count), nil, nil, 0) else {
            return symbol
        }
        defer { free(text) }
        // `closure #1 () -> () in Module.Type.(name in _HASH)(Int) -> ()`
        let name = String(cString: text).replacing(#/\((\w+) in _\w+\)/#) { $0.1 }
        let paths = name.matches(of: #/(?:^|in |of |:|static )(\w+(?:\.\w+)+)(?:[(<]| :)/#)
        return paths.last.map { String($0.1) } ?? name
    }
}

extension CallStack.Frame {
    /// The file from `Sources` on, and the line.
    var place: String {
        let start = file.firstRange(of: "Sources/")?.lowerBound ?? file.startIndex
        return "\(file[start...]):\(line)"
    }

    /// The statement that begins on the line; nil if the file is missing, or newer than the program.
    var statement: String? {
        var source = stat()
        var program = stat()
        guard stat(file, &source) == 0, stat("/proc/self/exe", &program) == 0,
            source.st_mtim.tv_sec <= program.st_mtim.tv_sec
        else { return nil }
        guard line > 0, let text = try? Files.text(of: file) else { return nil }
        var parts: [Substring] = []
        var depth = 0
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        for part in lines.dropFirst(line - 1).prefix(8) {
            parts.append(part.drop(while: \.isWhitespace))
            depth += part.count { $0 == "(" } - part.count { $0 == ")" }
            if depth <= 0 { break }
        }
        return parts.joined(separator: " ").replacing("( ", with: "(")
    }
}

@_silgen_name("swift_demangle")
private func swiftDemangle(
    _ symbol: UnsafePointer<CChar>?, _ length: UInt, _ buffer: UnsafeMutablePointer<CChar>?,
    _ bufferSize: UnsafeMutablePointer<UInt>?, _ flags: UInt32
) -> UnsafeMutablePointer<CChar>?
