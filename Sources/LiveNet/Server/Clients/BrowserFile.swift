import Protocols
import CPage

/// The files of the console and of the JavaScript library, which are compiled into the node.
enum BrowserFile {
    /// The response for the file at this path; nil if there is none.
    static func at(_ path: [String]) -> HTTPResponse? {
        path.first == "clients" ? all["/" + path.joined(separator: "/")] : nil
    }

    private static let types = [
        "html": "text/html", "css": "text/css", "js": "text/javascript", "svg": "image/svg+xml",
    ]

    /// The console displays user-supplied text and images, so only the node's own scripts may run.
    private static let policy =
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob: data:; "
        + "connect-src *; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

    private static let all = Dictionary(
        uniqueKeysWithValues: (0..<browser_file_count()).map { index in
            let file = browser_file_at(index)
            let path = String(cString: file.path)
            let type = types[String(path.split(separator: ".").last ?? "")] ?? "text/plain"
            let fields: HTTPFields = [
                "Content-Type": "\(type); charset=utf-8", "Cache-Control": "no-cache",
                "Content-Security-Policy": policy, "X-Content-Type-Options": "nosniff",
            ]
            let text = String(cString: file.text)
            return (path, HTTPResponse(.ok, fields: fields, body: Array(text.utf8)))
        })
}
