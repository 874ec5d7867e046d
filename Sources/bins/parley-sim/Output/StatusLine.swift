import ProgramKit

@preconcurrency import Glibc

/// A progress line on standard error, redrawn in place on a terminal.
final class StatusLine {
    private let isTerminal = isatty(2) == 1
    private let interval: Double
    private var lastShownAt = seconds()
    private var isShown = false

    /// With `isLogged`, progress is also printed once a minute when there is no terminal.
    init(isLogged: Bool = false) { interval = isTerminal ? 0.2 : isLogged ? 60 : .infinity }

    /// Rate-limited: `text` is evaluated only if an update is due.
    func show(_ text: @autoclosure () -> String) {
        guard interval < .infinity else { return }
        let now = seconds()
        guard now - lastShownAt > interval else { return }
        lastShownAt = now
        isShown = isTerminal
        fputs(isTerminal ? "\r\u{1B}[K\(text())" : text() + "\n", stderr)
    }

    func clear() {
        guard isShown else { return }
        fputs("\r\u{1B}[K", stderr)
        isShown = false
    }
}

/// The monotonic clock, in seconds.
func seconds() -> Double { Double(monotonicNanoseconds()) / 1e9 }
