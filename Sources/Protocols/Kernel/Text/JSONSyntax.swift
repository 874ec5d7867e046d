/// Validates that bytes are a single JSON value (RFC 8259) that every client can decode, without
/// building a document.
public enum JSONSyntax {
    /// The reason that bytes are not valid JSON.
    public enum Fault: Error, Equatable, Sendable {
        /// The input violates the grammar.
        case malformed
        case notUTF8
        /// A string has an escape such as `\ud83d` without its other half (RFC 8259, 8.2).
        case unpairedSurrogate
        /// Arrays and objects are nested deeper than `maximumDepth`.
        case tooDeep
    }

    /// The maximum nesting depth. Recursive decoders in clients have a limit, too.
    public static let maximumDepth = 33

    /// The first error in the input, or nil if it is valid.
    public static func fault(in bytes: [UInt8]) -> Fault? {
        guard UTF8Validator.isValid(bytes) else { return .notUTF8 }
        return bytes.withUnsafeBufferPointer { buffer -> Fault? in
            var scanner = Scanner(bytes: buffer)
            do throws(Fault) {
                try scanner.value(depth: 0)
            } catch {
                return error
            }
            scanner.skipSpace()
            return scanner.offset == buffer.count ? nil : .malformed
        }
    }

    public static func isValue(_ bytes: [UInt8]) -> Bool { fault(in: bytes) == nil }

    public static func isObject(_ bytes: [UInt8]) -> Bool {
        bytes.first { $0 > 0x20 } == UInt8(ascii: "{") && isValue(bytes)
    }

    private struct Scanner {
        let bytes: UnsafeBufferPointer<UInt8>
        var offset = 0

        /// The next byte, or 0 at the end of the input. No token accepts 0.
        private var next: UInt8 { offset < bytes.count ? bytes[offset] : 0 }

        private mutating func take(_ scalar: Unicode.Scalar) -> Bool {
            guard next == UInt8(ascii: scalar) else { return false }
            offset += 1
            return true
        }

        mutating func skipSpace() {
            while next == 0x20 || next == 0x0A || next == 0x0D || next == 0x09 { offset += 1 }
        }

        mutating func value(depth: Int) throws(Fault) {
            skipSpace()
            switch Unicode.Scalar(next) {
            case "\"": try string()
            case "{": try container(until: "}", depth: depth + 1)
            case "[": try container(until: "]", depth: depth + 1)
            case "t": try literal("true")
            case "f": try literal("false")
            case "n": try literal("null")
            default: try number()
            }
        }

        private mutating func container(until end: Unicode.Scalar, depth: Int) throws(Fault) {
            guard depth <= maximumDepth else { throw .tooDeep }
            offset += 1
            skipSpace()
            if take(end) { return }
            repeat {
                if end == "}" {
                    skipSpace()
                    try string()
                    skipSpace()
                    guard take(":") else { throw .malformed }
                }
                try value(depth: depth)
                skipSpace()
            } while take(",")
            guard take(end) else { throw .malformed }
        }

        private mutating func literal(_ word: String) throws(Fault) {
            for byte in word.utf8 {
                guard next == byte else { throw .malformed }
                offset += 1
            }
        }

        private mutating func number() throws(Fault) {
            _ = take("-")
            if !take("0") { try digits() }
            if take(".") { try digits() }
            guard take("e") || take("E") else { return }
            _ = take("+") || take("-")
            try digits()
        }

        private mutating func digits() throws(Fault) {
            let start = offset
            while next >= 0x30, next <= 0x39 { offset += 1 }
            guard offset > start else { throw .malformed }
        }

        private mutating func string() throws(Fault) {
            guard take("\"") else { throw .malformed }
            while true {
                offset = [UInt8].endOfPlainRun(UnsafeRawBufferPointer(bytes), from: offset)
                let byte = next
                guard byte >= 0x20 else { throw .malformed }
                offset += 1
                if byte == UInt8(ascii: "\"") { return }
                if byte == UInt8(ascii: "\\") { try escape() }
            }
        }

        private mutating func escape() throws(Fault) {
            guard take("u") else {
                guard #""\/bfnrt"#.utf8.contains(next) else { throw .malformed }
                offset += 1
                return
            }
            let first = try codeUnit()
            guard UTF16.isSurrogate(first) else { return }
            guard UTF16.isLeadSurrogate(first), take("\\"), take("u"),
                UTF16.isTrailSurrogate(try codeUnit())
            else { throw .unpairedSurrogate }
        }

        private mutating func codeUnit() throws(Fault) -> UInt16 {
            var unit: UInt16 = 0
            for _ in 0..<4 {
                switch next {
                case 0x30...0x39: unit = unit << 4 | UInt16(next - 0x30)
                case 0x41...0x46, 0x61...0x66: unit = unit << 4 | UInt16((next & 0x0F) + 9)
                default: throw .malformed
                }
                offset += 1
            }
            return unit
        }
    }
}
