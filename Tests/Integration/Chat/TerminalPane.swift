import Glibc

@testable import IntegrationSupport

/// A shell in an 80x24 tmux terminal, which is removed after the test.
final class TerminalPane {
    static let prompt = "ready>"

    private let directory = TemporaryDirectory()
    private let tmux: String

    init() throws {
        let candidates: [String] = ["/usr/bin/tmux", "/usr/local/bin/tmux", "/bin/tmux"]
        let found = candidates.first { access($0, X_OK) == 0 }
        guard let found else { throw LiveFailure("tmux is not installed") }
        tmux = found
        let profile = directory.path + "/profile"
        try write(Array("PS1='\(Self.prompt) '\n".utf8), to: profile)
        try runTmux(
            "-f", "/dev/null", "new-session", "-d", "-x", "80", "-y", "24",
            "exec bash --noprofile --rcfile \(profile)")
        guard let id = pid_t(try expand("#{pid}")) else { throw LiveFailure("tmux has no server") }
        ProcessGuard.shared.add(id)
        try wait(for: Self.prompt)
    }

    deinit {
        let id = try? pid_t(expand("#{pid}"))
        _ = try? runTmux("kill-server")
        if let id { ProcessGuard.shared.remove(id) }
    }

    // MARK: tmux

    @discardableResult
    private func runTmux(_ words: String...) throws -> String {
        let environment = [
            "PATH": "/usr/local/bin:/usr/bin:/bin", "LANG": "C.UTF-8", "HOME": directory.path,
        ]
        let (end, text) = try runToEnd(
            tmux, ["-u", "-S", directory.path + "/socket"] + words, environment)
        guard end == .exited(0) else { throw LiveFailure("tmux \(words): \(end) \(text)") }
        return text
    }

    /// Expands a tmux format string, such as `#{pid}`.
    func expand(_ format: String) throws -> String {
        String(try runTmux("display-message", "-p", format).dropLast())
    }

    /// Presses keys by their tmux names, such as `Enter` and `C-c`.
    func press(_ keys: String...) throws {
        for key in keys { try runTmux("send-keys", key) }
    }

    func type(_ text: String) throws { try runTmux("send-keys", "-l", "--", text) }

    func resize(columns: Int, rows: Int) throws {
        try runTmux("resize-window", "-x", "\(columns)", "-y", "\(rows)")
    }

    /// The rows of the screen, without trailing spaces.
    func rows() throws -> [String] {
        var rows = try runTmux("capture-pane", "-p").split(
            separator: "\n", omittingEmptySubsequences: false
        ).map(String.init)
        if rows.last == "" { rows.removeLast() }
        return rows
    }

    // MARK: Waiting

    /// Waits until `condition` holds for the rows of the screen, and returns them.
    @discardableResult
    func wait(
        for what: String, within seconds: Double = 30, until condition: ([String]) -> Bool
    ) throws -> [String] {
        let deadline = Deadline(seconds: seconds)
        while true {
            let rows = try rows()
            if condition(rows) { return rows }
            guard !deadline.hasPassed else {
                throw LiveFailure("no \(what):\n" + rows.joined(separator: "\n"))
            }
            usleep(30_000)
        }
    }

    /// Waits until a row contains this text.
    @discardableResult
    func wait(for text: String, within seconds: Double = 30) throws -> [String] {
        try wait(for: text, within: seconds) { $0.contains { $0.contains(text) } }
    }

    // MARK: The shell

    /// Types a command line and presses Enter. Does not wait for the command.
    func run(_ command: String) throws {
        try type(command)
        try press("Enter")
    }

    /// The terminal settings, as printed by `stty -a`.
    func settings() throws -> String {
        let file = directory.path + "/stty"
        unlink(file)
        try run("clear; stty -a >\(file).new && mv \(file).new \(file)")
        try eventually("stty answers") { !contents(of: file).isEmpty }
        try wait(for: Self.prompt)
        return String(decoding: contents(of: file), as: UTF8.self)
    }

    /// The shell's foreground process.
    func child() throws -> pid_t {
        let shell = try expand("#{pane_pid}")
        var child: pid_t?
        try eventually("the shell has a child") {
            let text = String(
                decoding: contents(of: "/proc/\(shell)/task/\(shell)/children"), as: UTF8.self)
            child = text.split(separator: " ").first.flatMap { pid_t($0) }
            return child != nil
        }
        return child!
    }
}
