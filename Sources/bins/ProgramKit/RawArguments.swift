// Linux allows any bytes in an argument. `CommandLine.arguments` replaces invalid UTF-8, so that
// the string would be another name.
extension CommandLine {
    /// The arguments of this process as bytes, starting with the program's name.
    public static var rawArguments: [UnsafeMutablePointer<CChar>] {
        (0..<Int(argc)).compactMap { unsafeArgv[$0] }
    }

    /// Throws for an argument that is not UTF-8. The last `count` belong to another program.
    public static func requireUTF8(exceptLast count: Int = 0) throws(UsageError) {
        for argument in rawArguments.dropFirst().dropLast(count) { _ = try String(utf8: argument) }
    }
}

extension String {
    /// Decodes an argument, a variable or a file name.
    public init(utf8 bytes: UnsafePointer<CChar>) throws(UsageError) {
        guard let text = String(validatingCString: bytes) else {
            throw UsageError(
                "'\(String(cString: bytes))' is not UTF-8: use a name or text in UTF-8")
        }
        self = text
    }
}
