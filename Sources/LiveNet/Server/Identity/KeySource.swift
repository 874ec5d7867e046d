import CCurl
import LiveCodecs
import LiveLoop
import Protocols

/// Where the public keys of an identity provider are loaded from.
enum KeySource: Equatable, Sendable {
    /// A PEM or JWKS file.
    case file(String)
    /// A JWKS URL, with optional paths of a CA file and of a bearer token file.
    case url(String, caFile: String? = nil, token: String? = nil)

    /// How long one request to a provider may take.
    static let timeout = Interval.seconds(5)

    /// Parses a path or a URL. Relative paths are resolved against `directory`.
    init(_ text: String, directory: String = "") throws(SettingError) {
        guard let separator = text.firstRange(of: "://") else {
            self = .file(Self.path(text, in: directory))
            return
        }
        let scheme = text[..<separator.lowerBound].lowercased()
        let authority = text[separator.upperBound...].prefix { !"/?#".contains($0) }
        // The URL is logged, so it must not contain a password.
        guard !authority.isEmpty, !authority.contains("@"),
            text.utf8.allSatisfy({ (0x21...0x7E).contains($0) })
        else { throw SettingError("expected a URL such as https://id.example.org/keys") }
        guard scheme == "https" || scheme == "http" && Self.isLoopback(authority) else {
            throw SettingError(
                "a JWKS URL must begin with https://, unless it is on this machine: "
                    + "anyone who can replace the keys can sign tokens")
        }
        self = .url(text)
    }

    /// Resolves a path from a settings file in `directory`.
    static func path(_ text: String, in directory: String) -> String {
        let path = SettingValue.path(text)
        return path.hasPrefix("/") ? path : directory + path
    }

    private static func isLoopback(_ authority: Substring) -> Bool {
        (Endpoint(authority) ?? Endpoint(authority + ":80"))?.isLoopback == true
    }

    /// The path or the URL.
    var location: String {
        switch self {
        case .file(let text), .url(let text, _, _): text
        }
    }

    var isFile: Bool { if case .file = self { true } else { false } }

    /// Reads the file or fetches the URL. It blocks, so it must not run on an event loop.
    func load(isCancelled: @escaping () -> Bool = { false }) throws(SettingError) -> [UInt8] {
        switch self {
        case .file(let path): try readBytes(path)
        case .url(let url, let caFile, let token):
            try Self.download(url, caFile, token, Download(isCancelled))
        }
    }

    // MARK: HTTP

    private final class Download {
        static let maximumBytes = 1 << 20
        let isCancelled: () -> Bool
        var body: [UInt8] = []

        init(_ isCancelled: @escaping () -> Bool) { self.isCancelled = isCancelled }

        static func of(_ context: UnsafeMutableRawPointer?) -> Download {
            Unmanaged<Download>.fromOpaque(context!).takeUnretainedValue()
        }
    }

    private static let isCurlReady = curl_global_init(Int(CURL_GLOBAL_SSL)) == CURLE_OK

    /// Redirects are not followed. The token and CA files are read each time, because mounted
    /// secrets rotate.
    private static func download(
        _ url: String, _ caFile: String?, _ token: String?, _ download: Download
    ) throws(SettingError) -> [UInt8] {
        guard isCurlReady, let curl = curl_easy_init() else {
            throw SettingError("cannot be fetched: libcurl failed to initialize")
        }
        defer { curl_easy_cleanup(curl) }
        parley_curl_set_string(curl, CURLOPT_URL, url)
        parley_curl_set_string(curl, CURLOPT_USERAGENT, "parley")
        parley_curl_set_string(curl, CURLOPT_ACCEPT_ENCODING, "")
        parley_curl_set_number(curl, CURLOPT_NOSIGNAL, 1)
        parley_curl_set_number(curl, CURLOPT_TIMEOUT_MS, Int(timeout.milliseconds))
        // Unencrypted requests must stay on this machine.
        if !url.lowercased().hasPrefix("https:") { parley_curl_set_string(curl, CURLOPT_PROXY, "") }
        if let caFile {
            let pem = try readCAFile(caFile)
            guard parley_curl_trust_only(curl, pem, pem.count) == CURLE_OK else {
                throw SettingError("cannot be fetched: this libcurl does not support ca_file")
            }
        } else if let path = TLSContext.systemAuthorities {
            parley_curl_set_string(curl, CURLOPT_CAINFO, path)
        }
        if let token { _ = parley_curl_set_bearer(curl, try readToken(token)) }

        var message = [CChar](repeating: 0, count: Int(CURL_ERROR_SIZE))
        var status = 0
        let code = parley_curl_perform(
            curl, Unmanaged.passUnretained(download).toOpaque(),
            { bytes, _, count, context in
                let download = Download.of(context)
                download.body += UnsafeRawBufferPointer(start: bytes, count: count)
                return download.body.count <= Download.maximumBytes ? count : 0
            }, { context, _, _, _, _ in Download.of(context).isCancelled() ? 1 : 0 }, &message,
            &status)
        guard download.body.count <= Download.maximumBytes else {
            throw SettingError("is longer than 1 MB")
        }
        guard code == CURLE_OK else {
            throw SettingError("cannot be fetched: \(String(nulTerminated: message))")
        }
        guard status == 200 else {
            let hint = (300..<400).contains(status) ? ": use the URL that it redirects to" : ""
            throw SettingError("answers with status \(status)\(hint)")
        }
        return download.body
    }

    /// The content of a CA file.
    static func readCAFile(_ path: String) throws(SettingError) -> [UInt8] {
        do throws(SettingError) {
            let pem = try readBytes(path)
            let blocks: [PEMBlock]
            do throws(PEMBlock.Fault) { blocks = try PEMBlock.all(in: pem) } catch {
                throw SettingError(error.rawValue)
            }
            guard blocks.contains(where: { $0.label.hasSuffix("CERTIFICATE") }) else {
                throw SettingError("holds no certificate in PEM")
            }
            return pem
        } catch { throw SettingError("has the ca_file \(path), which \(error)") }
    }

    static func readToken(_ path: String) throws(SettingError) -> String {
        do { return try BearerToken.read(try readText(path), isJWT: false) } catch {
            throw SettingError("has the token_file \(path), which \(error)")
        }
    }
}
