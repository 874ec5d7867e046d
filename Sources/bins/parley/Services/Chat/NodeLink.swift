import LiveCodecs
import LiveLoop
import LiveRoutes
import ProgramKit
import Protocols
import TerminalClient

/// The WebSocket connection of a chat session: performs its effects and delivers its inputs.
final class NodeLink: WebSocketClientHandler {
    private let loop: Loop
    private let reader = JSONReader(maximumBytes: 16 << 20)
    private var client: WebSocketClient?
    var plaintextURLs: [WebSocketURL]
    /// The node of the latest connection.
    private var server = HTTPClient(Endpoint(host: "", port: 0))
    /// The nodes that have refused a token because of their clocks, since one last accepted it.
    private var skewedNodes: Set<String> = []
    /// The IP addresses tried for each authority, most recent last. A host name may resolve to
    /// several nodes; the next connection goes to the least recently used one.
    private var usedAddresses: [String: [String]] = [:]
    private var hasOpened = false
    /// False once the session has closed or abandoned the connection.
    private var isActive = false
    /// The token that was last sent on this connection.
    private var sentToken: String?
    /// True once the node has accepted a token that expires.
    private var needsRenewal = false
    /// True from a reconnect with a changed token until a node accepts a token.
    private var isRetryingToken = false
    private let onInput: (ChatSession.Input) -> Void
    /// Sends a new token before the last one expires.
    private let renewalTimer: Timer
    /// True while the node's response to the token is outstanding.
    private var isAuthenticating = false
    /// The message to show if the node demands authentication; nil once it has accepted a token.
    private var refusal: String?
    /// The close code for a connection without a valid token.
    private static let unauthenticatedCloseCode: UInt16 = 4401
    private static let connectTimeoutMilliseconds: Int64 = 3000
    /// Seconds to wait before retrying a failed token renewal.
    private static let renewalRetrySeconds = 10.0
    private static let maxUsedAddresses = 256

    /// Does not connect yet. `onInput` is called on the loop, possibly from within `perform`.
    init(loop: Loop, plaintextURLs: [WebSocketURL], onInput: @escaping (ChatSession.Input) -> Void)
    {
        self.loop = loop
        self.plaintextURLs = plaintextURLs
        self.onInput = onInput
        renewalTimer = Timer(loop: loop)
    }

    /// When data last arrived from the node; nil without a connection.
    var lastReceivedAt: Instant? { client?.lastReceivedAt }

    /// True if no connection is open, opening or closing.
    var isClosed: Bool { client == nil }

    /// Performs an effect of the session. Notifications for the user are left to the caller.
    func perform(_ effect: ChatSession.Effect) {
        switch effect {
        case .connect(let url): connect(to: url)
        case .send(let request):
            var text: [UInt8] = []
            ChatJSON.encode(request, into: &text)
            client?.send(text: text)
        case .close:
            isActive = false
            client?.close()
        case .abandon(let reason):
            isActive = false
            client?.abandon(reason)
        case .notify: break
        }
    }

    private func connect(to url: WebSocketURL) {
        let previous = exchange(&client, with: nil)
        previous?.abandon("connecting to another node")
        hasOpened = false
        isActive = true
        needsRenewal = false
        sentToken = nil
        do {
            let endpoint = Endpoint(host: url.host, port: url.port)
            let hasScheme = url.isEncrypted || plaintextURLs.contains(url)
            let trust = try ClusterLocator.trust(
                for: endpoint, isEncrypted: hasScheme ? url.isEncrypted : nil)
            server = HTTPClient(endpoint, trust: trust)
            client = WebSocketClient(
                loop: loop, url: url, timeoutMilliseconds: Self.connectTimeoutMilliseconds,
                trust: trust,
                avoiding: usedAddresses[url.authority] ?? [], handler: self)
        } catch {
            // Never fall back to plaintext.
            onInput(.ended(reason: error.message))
        }
    }

    func webSocketOpened(_ client: WebSocketClient) {
        guard client === self.client else { return }
        hasOpened = true
        client.startKeepAlive()
        isAuthenticating = false
        refusal = AccessRefusal.noToken
        authenticate()
        onInput(.opened)
    }

    // MARK: - Authentication

    /// Sends the token, if there is one. The node processes it before any later request.
    private func authenticate() {
        do {
            guard let token = try ClientToken.find(for: server.endpoint.host) else { return }
            let message = JSONWriter.object {
                $0.field("type", "authenticate")
                $0.key("data")
                $0.beginObject()
                $0.field("token", token.text)
                $0.endObject()
            }
            isAuthenticating = true
            sentToken = token.text
            client?.send(text: message)
            if let text = ClientToken.warning(forSendingTo: server) { onInput(.unreadable(text)) }
        } catch {
            onInput(.unreadable(error.message))
            if needsRenewal { renew(after: Self.renewalRetrySeconds) }
        }
    }

    private func renew(after seconds: Double) {
        renewalTimer.start(milliseconds: Int64(seconds * 1000)) { [unowned self] in authenticate() }
    }

    /// The node requires a different token. If the token has changed since it was sent, reconnects
    /// once with the new one.
    private func onUnauthenticated(_ reason: String) {
        guard !isRetryingToken, let sentToken,
            let token = try? ClientToken.find(for: server.endpoint.host),
            token.text != sentToken
        else { return onInput(.noAccess(reason: reason)) }
        isRetryingToken = true
        let reason = "the token has changed"
        if let client { client.abandon(reason) } else { onInput(.ended(reason: reason)) }
    }

    /// Handles the node's response to the token. Returns false for any other message.
    private func handleAuthenticationResponse(_ text: [UInt8]) -> Bool {
        guard (try? reader.parse(text)) != nil else { return false }
        switch reader.string("type") {
        case "authenticated":
            refusal = nil
            isRetryingToken = false
            skewedNodes = []
            // A node with open access reports no expiry.
            if let secondsLeft = reader.double("data", "expires_in") {
                needsRenewal = true
                // The token file may be updated late, so renew early enough to try more than once.
                renew(after: min(max(Self.renewalRetrySeconds, secondsLeft * 0.75), 86_400))
            }
        case "authenticate_error":
            let reason = reader.string("data", "error") ?? ""
            if needsRenewal { renew(after: Self.renewalRetrySeconds) }
            // A node with open access also sends this error, but keeps serving.
            refusal = "the node refuses the token: \(reason)"
            let nodeTime = reader.string("data", "node_time")
            if let clock = ClockRefusal(nodeTime: nodeTime), clock.isSkewed,
                skewedNodes.insert(server.url).inserted
            {
                ClientToken.adapt(to: clock)
                client?.abandon(reason)
            }
        default: return false
        }
        isAuthenticating = false
        return true
    }

    // MARK: - Messages

    func webSocket(_ client: WebSocketClient, received text: [UInt8]) {
        guard client === self.client, !isAuthenticating || !handleAuthenticationResponse(text)
        else { return }
        do {
            let message = try ChatJSON.message(parsing: text, with: reader)
            let cause = ChatJSON.cause(of: message, in: reader)
            if reader.string("data", "error_code") == "UNAUTHENTICATED" {
                // A token that was accepted has since expired or been revoked.
                onUnauthenticated(refusal ?? cause?.text ?? AccessRefusal.noToken)
            } else {
                onInput(.received(message, cause: cause))
            }
        } catch {
            switch error {
            case .unknownType: break
            case .notJSON: onInput(.unreadable("the node sent a message that is not JSON"))
            case .malformed(let type):
                onInput(.unreadable("the node sent a malformed \(type) message"))
            }
        }
    }

    func webSocket(_ client: WebSocketClient, ended end: WebSocketEnd) {
        guard client === self.client else { return }
        self.client = nil
        renewalTimer.stop()
        let tried = client.triedAddresses
        let earlier = usedAddresses[client.url.authority, default: []].filter {
            !tried.contains($0)
        }
        usedAddresses[client.url.authority] = Array((earlier + tried).suffix(Self.maxUsedAddresses))
        if case .closed(let code, _) = end, code.rawValue == Self.unauthenticatedCloseCode,
            let refusal
        {
            onUnauthenticated(refusal)
        } else if !hasOpened, isActive, client.hasUntriedAddress {
            connect(to: client.url)
        } else {
            onInput(.ended(reason: "\(end)"))
        }
    }
}

extension Timer {
    /// Starts the timer for `deadline`, or stops it if that is nil.
    func set(_ deadline: Instant?, now: Instant, _ handler: @escaping () -> Void) {
        guard let deadline else {
            stop()
            return
        }
        // Round up, so that the handler never runs before the deadline.
        let wait = max(0, (deadline - now).nanoseconds + 999_999) / 1_000_000
        start(milliseconds: wait, handler)
    }
}
