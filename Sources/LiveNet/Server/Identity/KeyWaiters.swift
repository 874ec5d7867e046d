import LiveLoop
import Protocols

/// The requests of one event loop that wait for the keys of an identity provider.
///
/// Such requests are rare, so the loop polls while there are any. That way the provider's thread
/// needs no reference to a loop that may be shutting down.
final class KeyWaiters {
    /// The requests that the same load will serve.
    private struct Group {
        let provider: IdentityProvider
        let load: Int
        let deadline: Instant
        var resumptions: [() -> Void]
    }

    private let timer: Timer
    private var groups: [Group] = []

    /// Long enough for the rate limit plus a slow provider.
    private static let timeout = IdentityProvider.Schedule.urls.minimum + KeySource.timeout

    init(loop: Loop) { timer = Timer(loop: loop) }

    /// Requests a key refresh, and calls `resume` when it finishes or the wait times out.
    func add(for provider: IdentityProvider, _ resume: @escaping () -> Void) {
        let load = provider.requestRefresh()
        if let index = groups.lastIndex(where: { $0.provider === provider && $0.load == load }) {
            groups[index].resumptions.append(resume)
            return
        }
        if groups.isEmpty, !timer.isClosed {
            timer.start(milliseconds: 5, repeating: 5) { [unowned self] in poll() }
        }
        groups.append(
            Group(
                provider: provider, load: load, deadline: timer.loop.now + Self.timeout,
                resumptions: [resume]))
    }

    private func poll() {
        let now = timer.loop.now
        var due: [() -> Void] = []
        groups.removeAll { group in
            let isDue = group.provider.lastFinished >= group.load || group.deadline <= now
            if isDue { due += group.resumptions }
            return isDue
        }
        if groups.isEmpty { timer.stop() }
        for resume in due { resume() }
    }
}
