import Protocols
import Testing

private let firefox = "User-Agent: Mozilla/5.0 (X11) Gecko/20100101\nAccept-Language: en"

/// `fields` has one field on each line.
private func request(
    _ fields: String = "", to host: String = "localhost:8000", _ line: String = "GET /images/a"
) -> HTTPRequest {
    let words = line.split(separator: " ").map(String.init)
    var request = HTTPRequest(
        method: HTTPMethod(rawValue: words[0])!, target: words[1], host: host)
    for field in fields.split(separator: "\n") {
        let parts = field.split(separator: ": ", maxSplits: 1).map(String.init)
        request.fields.append(parts[0], parts[1])
    }
    return request
}

private let origins = AllowedOrigins.only(
    ["node1.example", "https://app.example", "http://dev.example:3000"].compactMap { Site($0) })

private func filter(
    isClosed: Bool = false, hasAccessSetting: Bool = false, hasKey: Bool = true,
    isLoopback: Bool = false
) -> ClientFilter {
    ClientFilter(
        isClosed: isClosed, hasAccessSetting: hasAccessSetting, admitsRemoteMembers: hasKey,
        origins: origins, isLoopback: isLoopback)
}

@Suite("whom a node serves")
struct ClientFilterTests {
    @Test("without ACCESS, a node that is not closed serves only loopback")
    func addresses() {
        #expect(filter().refusal(of: request()) == .address)
        for other in [
            filter(isLoopback: true), filter(hasAccessSetting: true), filter(isClosed: true),
        ] {
            #expect(other.refusal(of: request()) == nil)
        }
    }

    @Test("other addresses get health checks, and nothing that only resembles one")
    func healthChecks() {
        for line in ["GET /health", "HEAD /ready", "GET /ready/?probe=1"] {
            #expect(filter().refusal(of: request("", to: "pod", line)) == nil, "\(line)")
        }
        for line in ["POST /health", "GET /health/../backup", "GET /metrics", "GET /"] {
            #expect(filter().refusal(of: request("", to: "pod", line)) == .address, "\(line)")
        }
        let handshake = request("Upgrade: websocket", to: "pod", "GET /health")
        #expect(filter().refusal(of: handshake) == .address)
    }

    @Test("another address cannot pose as a member of a cluster that has no key")
    func links() {
        #expect(filter().refusalOfLink == nil)
        #expect(filter(hasKey: false).refusalOfLink == .link)
        #expect(filter(hasKey: false, isLoopback: true).refusalOfLink == nil)
    }

    @Test("an image in frames from another address is answered with the reason, and not stored")
    func frames() {
        var conversation = FrameConversation(at: .zero, filter: filter())
        let image = UploadedImage(id: "a", user: "ann", address: nil, bytes: [1])
        var out = Outbox<FrameEffect>()
        conversation.step(.received([.image(image)], hasPartialFrame: false), at: .zero, into: &out)
        #expect(out.effects == [.finished(image, error: ClientFilter.Refusal.address.text)])
        #expect(conversation.heldBytes == 0)
    }

    @Test(
        "pages on loopback, on the request's host and on listed sites are served",
        arguments: [
            "http://localhost:3000", "http://app.localhost", "https://[::1]:1", "http://127.0.0.2",
            "http://10.0.0.5:3000", "https://Node1.example:1", "https://app.example",
            "https://app.example:443", "http://dev.example:3000",
        ])
    func allowedPages(page: String) {
        for field in ["Origin: \(page)", "Referer: \(page)/a?b\nSec-Fetch-Site: cross-site"] {
            #expect(origins.refusal(of: request("\(firefox)\n\(field)", to: "10.0.0.5:80")) == nil)
        }
    }

    @Test(
        "other pages are refused",
        arguments: [
            "https://news.example", "http://127.0.0.1.example", "http://localhost.example",
            "http://10.0.0.6", "http://app.example", "https://app.example:8443",
            "https://a.app.example", "http://dev.example",
        ])
    func otherPages(page: String) {
        for fields in ["Origin: \(page)", "\(firefox)\nReferer: \(page)/localhost"] {
            #expect(origins.refusal(of: request(fields)) == .origin(page))
            #expect(filter(isClosed: true).refusal(of: request(fields)) == nil)
        }
    }

    @Test("a page gains nothing by hiding its origin")
    func hiddenPages() {
        for fields in ["Origin: null", "Origin: file://", "Sec-Fetch-Site: cross-site"] {
            #expect(origins.refusal(of: request(fields)) == .origin(nil), "\(fields)")
        }
        let sibling = "Sec-Fetch-Site: same-site"
        #expect(origins.refusal(of: request(sibling, to: "node1.example")) == .origin(nil))
        for fields in [sibling, "Sec-Fetch-Site: none", "Sec-Fetch-Site: same-origin"] {
            #expect(origins.refusal(of: request(fields)) == nil, "\(fields)")
        }
    }

    @Test("a link on another site opens the console, and nothing else")
    func linksToTheConsole() {
        let link = "Sec-Fetch-Site: cross-site\nReferer: https://news.example/"
        #expect(origins.refusal(of: request(link, to: "localhost", "GET /")) == nil)
        for line in ["GET /backup", "GET /health", "POST /"] {
            #expect(origins.refusal(of: request(link, to: "localhost", line)) != nil, "\(line)")
        }
    }

    @Test(
        "a browser is refused under an unknown name, even if its page poses as a program",
        arguments: [
            firefox, "Sec-Fetch-Site: same-origin\nSec-Fetch-Mode: cors",
            "User-Agent: Mozilla/5.0 (KHTML, like Gecko)",
            "User-Agent: Mozilla/5.0\nOrigin: http://news.example",
            "User-Agent: node\nAccept-Language: *\nAccept-Encoding: gzip, deflate",
        ])
    func rebinding(fields: String) {
        for name in ["news.example", "10.0.0.5.example", "news"] {
            #expect(origins.refusal(of: request(fields, to: "\(name):8000")) == .host(name))
        }
        #expect(origins.refusal(of: request(fields, to: "a\"b.example")) == .host(nil))
    }

    @Test(
        "a browser may use addresses, localhost and listed names",
        arguments: [
            "10.0.0.5:8000", "[fe80::1.2.3.4]:8000", "LOCALHOST", "node1.example.:1", "app.example",
        ])
    func knownHosts(host: String) {
        #expect(origins.refusal(of: request(firefox, to: host)) == nil)
    }

    @Test(
        "programs are served under any name",
        arguments: [
            "", "User-Agent: curl/8.5.0\nReferer: http://other.example/",
            "User-Agent: Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4",
            "User-Agent: Mozilla/5.0 (compatible; Monitor/2.0)",
            // websocket-client and Starscream.
            "Origin: http://any.example:8000", "Origin: ws://any.example:8000/",
            // Node.js and Deno.
            "Accept-Language: *\nSec-Fetch-Mode: cors\nAccept-Encoding: gzip, deflate",
            "Accept-Language: *\nAccept-Encoding: gzip,br",
        ])
    func programs(fields: String) {
        #expect(origins.refusal(of: request(fields, to: "any.example:8000")) == nil)
    }

    @Test("a browser's GET is recognized")
    func browsersGet() {
        #expect(request(firefox).isBrowsersGet)
        #expect(!request("User-Agent: Mozilla/5.0 PowerShell/7.4").isBrowsersGet)
        #expect(!request("User-Agent: node\nAccept-Language: *").isBrowsersGet)
    }

    @Test(
        "text that is no site is rejected",
        arguments: [
            "", "null", "://a", "http://", "a:", "a:65536", "[::1", "[::1]a", "::1", "a@b", "*.a",
            "é.example", String(repeating: "a", count: 400),
        ])
    func invalidSites(text: String) { #expect(Site(text) == nil) }
}
