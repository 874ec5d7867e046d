import Glibc

/// Unbuffered, line-by-line output. On a terminal, control characters are replaced, and those that
/// change the direction of text are removed. Pipes and files get every byte.
public enum Output {
    /// Writes a line to standard output. On failure the program exits: with 141 if the pipe is
    /// broken, as after SIGPIPE, and otherwise with 1.
    public static func line(_ text: String) { exitOnFailure(write(1, text)) }

    /// Like `line`, but a pipe or a file gets only these bytes.
    public static func bytes(_ bytes: [UInt8]) {
        guard isatty(1) != 1 else { return line(String(decoding: bytes, as: UTF8.self)) }
        exitOnFailure(write(1, bytes: bytes))
    }

    private static func exitOnFailure(_ code: Int32) {
        guard code != 0 else { return }
        if code == EPIPE { exit(141) }
        error("cannot write to standard output: \(String(cString: strerror(code)))")
        exit(1)
    }

    /// Writes a line to standard error and ignores failures.
    public static func error(_ text: String) { _ = write(2, text) }

    /// The width of the terminal on standard output; nil for a pipe or a file.
    public static var columns: Int? {
        var size = winsize()
        guard isatty(STDOUT_FILENO) == 1 else { return nil }
        guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0 else { return 80 }
        return Int(size.ws_col)
    }

    /// Returns `errno` on failure, or 0.
    private static func write(_ descriptor: Int32, _ text: String) -> Int32 {
        let text = isatty(descriptor) == 1 ? forTerminal(text) : text
        return write(descriptor, bytes: Array((text + "\n").utf8))
    }

    private static func write(_ descriptor: Int32, bytes: [UInt8]) -> Int32 {
        var bytes = bytes[...]
        while !bytes.isEmpty {
            let count = bytes.withUnsafeBytes {
                Glibc.write(descriptor, $0.baseAddress, $0.count)
            }
            if count < 0, errno == EINTR || errno == EAGAIN { continue }
            guard count > 0 else { return count < 0 ? errno : EIO }
            bytes = bytes.dropFirst(count)
        }
        return 0
    }

    /// The text as a terminal gets it.
    public static func forTerminal(_ text: String) -> String { replacingControlCharacters(text) }

    /// Treats control characters as for a terminal, and indents continuation lines.
    public static func sanitized(_ text: String) -> String {
        replacingControlCharacters(text, newline: "\n    ")
    }

    private static func replacingControlCharacters(_ text: String, newline: String = "\n") -> String
    {
        var result = String.UnicodeScalarView()
        var rest = text.unicodeScalars[...]
        while let scalar = rest.popFirst() {
            switch scalar.value {
            case 0x0D where rest.first == "\n": break
            case 0x0A: result.append(contentsOf: newline.unicodeScalars)
            case 0x09: result.append(scalar)
            case 0..<0x20, 0x7F..<0xA0: result.append("\u{FFFD}")
            case 0x600... where scalar.properties.isBidiControl: break
            default: result.append(scalar)
            }
        }
        return String(result)
    }
}
