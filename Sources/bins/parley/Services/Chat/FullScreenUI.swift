import Glibc
import LiveLoop
import ProgramKit
import Protocols
import TerminalClient

/// `parley chat` on a terminal: feeds keys and network events to `ChatApp` and draws its frames.
final class FullScreenUI {
    private let loop: Loop
    private let screen: TerminalScreen
    private var app: ChatApp
    private var queue: [ChatApp.Event] = []
    private var isStepping = false
    private var link: NodeLink!
    private var timer: Timer
    private var watch: DescriptorWatch?
    private var lastFrame: Frame?
    private var exitCode: Int32?

    /// How long to wait for the closing handshake on exit.
    private static let closeTimeout = Interval.milliseconds(500)

    private init(_ options: ChatOptions, _ screen: TerminalScreen, _ loop: Loop) {
        self.loop = loop
        self.screen = screen
        app = ChatApp(options.chat, size: screen.size)
        timer = Timer(loop: loop)
        link = NodeLink(loop: loop, plaintextURLs: options.plaintextURLs) { [unowned self] in
            feed(.link($0))
        }
    }

    /// Runs until the user quits, restores the terminal and returns the exit code.
    static func run(_ options: ChatOptions) -> Int32 {
        let loop = Loop()
        var current: FullScreenUI?
        // Install these before opening the screen: ncurses claims any signal that has no handler.
        for number in [SIGINT, SIGTERM, SIGHUP] {
            loop.onSignal(number) { current?.feed(.quit(128 + number)) }
        }
        // A stopped process misses SIGWINCH, so SIGCONT checks the size too.
        for number in [SIGWINCH, SIGCONT] { loop.onSignal(number) { current?.onResize() } }
        guard let screen = TerminalScreen() else {
            Output.error("parley chat: this terminal does not support full screen; use --plain")
            return 1
        }
        let ui = FullScreenUI(options, screen, loop)
        current = ui
        ui.start()
        while ui.exitCode == nil { loop.runOnce() }
        screen.close()
        ui.waitForClose()
        return ui.exitCode ?? 0
    }

    private func start() {
        watch = DescriptorWatch(loop: loop, descriptor: screen.descriptor) { [unowned self] in
            for key in screen.keys() { feed(.key(key)) }
            if screen.isHungUp { feed(.quit(128 + SIGHUP)) }
        }
        loop.onIterationEnd { [unowned self] in redraw() }
        feed(.start)
        redraw()
    }

    /// Steps the app. Events that its effects cause are queued, so steps never nest.
    private func feed(_ event: ChatApp.Event) {
        queue.append(event)
        guard !isStepping else { return }
        isStepping = true
        defer { isStepping = false }
        while !queue.isEmpty, exitCode == nil {
            var effects: [ChatApp.Effect] = []
            app.step(queue.removeFirst(), at: loop.now, into: &effects)
            for effect in effects {
                switch effect {
                case .link(let effect):
                    link.plaintextURLs += app.plaintextURLs.filter {
                        !link.plaintextURLs.contains($0)
                    }
                    link.perform(effect)
                case .quit(let code): exitCode = exitCode ?? code
                }
            }
        }
        timer.set(app.deadline, now: loop.now) { [unowned self] in
            feed(.link(.tick(lastReceivedAt: link.lastReceivedAt)))
        }
    }

    private func onResize() {
        screen.resize()
        lastFrame = nil
        feed(.resized(screen.size))
    }

    /// Redraws if the frame has changed. Runs once per loop iteration, so a burst of events is
    /// drawn once.
    private func redraw() {
        guard exitCode == nil else { return }
        let frame = app.render()
        guard frame != lastFrame else { return }
        lastFrame = frame
        screen.draw(frame)
    }

    /// Runs the loop until the last requests are sent and the connection has closed, or time is up.
    private func waitForClose() {
        let deadline = loop.now + Self.closeTimeout
        timer.set(deadline, now: loop.now) {}
        while !link.isClosed, loop.now < deadline { loop.runOnce() }
    }
}
