/// A decoded key press.
public enum Key: Equatable, Sendable {
    /// A printable character.
    case text(Unicode.Scalar)
    /// Control plus a letter, given in lower case.
    case control(Character)
    case enter
    case escape
    case tab
    case backTab
    case backspace
    case delete
    case left
    case right
    case up
    case down
    case home
    case end
    case pageUp
    case pageDown
}

/// Input from the terminal library: a character, or a key whose escape sequence it recognized.
public enum RawKey: Equatable, Sendable {
    /// A character, possibly a control character.
    case scalar(Unicode.Scalar)
    case known(Key)
    /// A key that the library recognizes but this program does not use.
    case other
}

extension Key {
    /// Decodes the input of one read. An escape sequence that the library does not recognize is
    /// dropped entirely, instead of being read as Escape followed by text.
    public static func keys(of raw: [RawKey]) -> [Key] {
        var result: [Key] = []
        var rest = raw[...]
        while let next = rest.popFirst() {
            switch next {
            case .known(let key): result.append(key)
            case .other: break
            case .scalar("\u{1B}"):
                if rest.first == .scalar("["), rest.count > 1 {
                    rest.removeFirst()
                    skipSequence(&rest)
                } else if rest.first == .scalar("O"), rest.count > 1 {
                    rest.removeFirst(2)
                } else if let next = rest.first, next != .scalar("\u{1B}") {
                    // Alt plus a key, which is neither Escape nor text.
                    rest.removeFirst()
                } else {
                    result.append(.escape)
                }
            case .scalar(let scalar):
                if let key = Key(scalar) { result.append(key) }
            }
        }
        return result
    }

    /// Skips parameters up to the final character (ECMA-48, 5.4).
    private static func skipSequence(_ rest: inout ArraySlice<RawKey>) {
        while case .scalar(let scalar)? = rest.popFirst() {
            if ("@"..."~").contains(scalar) { return }
        }
    }

    private init?(_ scalar: Unicode.Scalar) {
        switch scalar.value {
        case 0x0A, 0x0D: self = .enter
        case 0x09: self = .tab
        case 0x08, 0x7F: self = .backspace
        case 0x01...0x1A:
            self = .control(Character(Unicode.Scalar(UInt8(scalar.value + 0x60))))
        case 0..<0x20, 0x80..<0xA0: return nil
        default: self = .text(scalar)
        }
    }
}
