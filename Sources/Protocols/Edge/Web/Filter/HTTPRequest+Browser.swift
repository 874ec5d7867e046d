/// What a request reveals about the browser that has sent it.
extension HTTPRequest {
    /// True unless the request certainly comes from a program that is no browser.
    ///
    /// Some browsers let a page replace `User-Agent`, but none lets it remove `Accept-Language`.
    /// The `fetch` of Node.js and of Deno send that field too, each with one that a page cannot
    /// set: a browser sends `Sec-Fetch-Mode` and offers Brotli only where it sends `Sec-Fetch-Site`.
    public var mayBeFromBrowser: Bool {
        if fields.contains("sec-fetch-site") || hasBrowsersAgent { return true }
        return fields.contains("accept-language") && !fields.contains("sec-fetch-mode")
            && !fields.contains(token: "br", in: "accept-encoding")
    }

    /// True for a GET from a browser. Without TLS, browsers need not reveal which page caused it.
    public var isBrowsersGet: Bool {
        method == .get && fields.contains("accept-language")
            && fields["user-agent"]?.hasPrefix("Mozilla/") == true
    }

    /// PowerShell and many monitors also start with `Mozilla/`, but name no engine and no origin.
    private var hasBrowsersAgent: Bool {
        let startsLikeBrowser = fields.withValue(of: "user-agent") { agent in
            "Mozilla/".withSpan { agent.starts(with: $0, at: 0) }
        }
        guard startsLikeBrowser == true else { return false }
        return fields.contains("origin") || fields["user-agent"]?.contains("Gecko") == true
    }
}
