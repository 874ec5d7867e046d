import CNcurses
import Glibc
import TerminalClient

/// Reads keys and draws frames through ncurses. Owns the terminal from `init` to `close`.
final class TerminalScreen {
    /// Becomes readable when keys are pending. The terminal is opened again for this, because
    /// standard input shares its file status flags with the shell and they must not change.
    let descriptor: Int32
    /// True once the terminal has hung up.
    private(set) var isHungUp = false
    private var isClosed = false

    /// Takes over the terminal on standard input and output. On failure, returns nil and leaves the
    /// terminal unchanged.
    init?() {
        Self.useUTF8()
        guard let name = ttyname(STDIN_FILENO) else { return nil }
        descriptor = open(name, O_RDONLY | O_CLOEXEC | O_NOCTTY)
        guard descriptor >= 0 else { return nil }
        guard screen_open() == 0 else {
            Glibc.close(descriptor)
            return nil
        }
        resize()
    }

    /// Forces a UTF-8 locale. Without one, ncurses would show question marks.
    private static func useUTF8() {
        setlocale(LC_ALL, "")
        let encoding = nl_langinfo(nl_item(CODESET)).map { String(cString: $0) }
        if encoding != "UTF-8" { setlocale(LC_CTYPE, "C.UTF-8") }
    }

    /// Restores the terminal. Idempotent.
    func close() {
        guard !isClosed else { return }
        isClosed = true
        screen_close()
    }

    /// The size that the kernel reports, or 24 by 80.
    var size: ScreenSize {
        var windowSize = winsize()
        guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &windowSize) == 0, windowSize.ws_row > 0,
            windowSize.ws_col > 0
        else { return ScreenSize(rows: 24, columns: 80) }
        return ScreenSize(rows: Int(windowSize.ws_row), columns: Int(windowSize.ws_col))
    }

    /// Resizes the ncurses screen to match the terminal.
    func resize() {
        let size = size
        screen_resize(Int32(size.rows), Int32(size.columns))
    }

    // MARK: - Keys

    /// Reads the pending keys without blocking.
    func keys() -> [Key] {
        var raw: [RawKey] = []
        while raw.count < 1_000 {
            let code = screen_key()
            if code == SCREEN_NONE { break }
            if code >= 0 {
                if let scalar = Unicode.Scalar(UInt32(code)) { raw.append(.scalar(scalar)) }
            } else {
                raw.append(Self.specialKeys[-code].map { .known($0) } ?? .other)
            }
        }
        checkForHangup()
        return Key.keys(of: raw)
    }

    private static let specialKeys: [Int32: Key] = [
        KEY_ENTER: .enter, KEY_BACKSPACE: .backspace, KEY_DC: .delete, KEY_BTAB: .backTab,
        KEY_LEFT: .left, KEY_RIGHT: .right, KEY_UP: .up, KEY_DOWN: .down, KEY_HOME: .home,
        KEY_END: .end, KEY_PPAGE: .pageUp, KEY_NPAGE: .pageDown,
    ]

    /// Needed after keys, too: libuv reports a hangup only once, and ncurses may still hold a key such as KEY_RESIZE.
    private func checkForHangup() {
        var entry = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        guard poll(&entry, 1, 0) > 0 else { return }
        isHungUp = entry.revents & Int16(POLLHUP | POLLERR | POLLNVAL) != 0
    }

    // MARK: - Frames

    func draw(_ frame: Frame) {
        screen_clear()
        for (row, spans) in frame.rows.enumerated() {
            var column = 0
            for span in spans {
                let text = Self.printable(span.text)
                screen_put(
                    Int32(row), Int32(column), screen_style(span.style.rawValue), text,
                    Int32(text.count))
                column += TextWidth.columns(of: span.text)
            }
        }
        screen_show(Int32(frame.cursor?.row ?? -1), Int32(frame.cursor?.column ?? 0))
    }

    /// Substitutes question marks for characters whose width ncurses and the frame disagree on,
    /// such as those newer than the C library.
    private static func printable(_ text: String) -> [Int32] {
        var result: [Int32] = []
        for scalar in text.unicodeScalars {
            let code = Int32(bitPattern: scalar.value)
            let columns = TextWidth.columns(of: scalar)
            if screen_width(code) == Int32(columns) {
                result.append(code)
            } else {
                result.append(
                    contentsOf: repeatElement(Int32(UInt8(ascii: "?")), count: columns))
            }
        }
        return result
    }
}
