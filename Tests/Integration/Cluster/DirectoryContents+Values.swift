import Foundation

@testable import IntegrationSupport

/// What version 29 adds to values, registers and jobs.
extension DirectoryContents {
    private static let trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

    func writeValues(_ name: String, at node: NodeProcess) throws {
        let requests = [
            (
                "POST", "/cache/\(name)-bytes?evictable=true",
                #"{"data":"AP8=","encoding":"base64"}"#
            ),
            ("POST", "/cache/\(name)-touched?ttl=60", #"{"data": 1}"#),
            ("PATCH", "/cache/\(name)-touched", ""),
            ("POST", "/cache/\(name)-gone:1", #"{"data": 1}"#),
            ("DELETE", "/cache?prefix=\(name)-gone:", ""),
            ("PUT", "/registers/\(name)-deleted", #"{"value": "a"}"#),
            ("DELETE", "/registers/\(name)-deleted", ""),
            (
                "POST", "/batch",
                """
                {"operations": [{"method": "POST", "path": "/queue/\(name)-traced?backoff=0", "body": {},
                    "headers": {"traceparent": "\(Self.trace)"}}]}
                """
            ),
        ]
        for (method, path, body) in requests {
            let status = try sendRequest(method, node, path, body).status
            guard status == 200 else { throw LiveFailure("\(method) \(path): \(status)") }
        }
    }

    func missingValues(_ name: String, at node: NodeProcess) throws -> [String] {
        var missing: [String] = []
        func expect(_ isPresent: Bool, _ what: String) { if !isPresent { missing.append(what) } }
        let keys = #"{"keys": ["\#(name)-bytes", "\#(name)-touched", "\#(name)-gone:1"]}"#
        let values =
            try sendRequest("POST", node, "/cache", keys).json["values"] as? [[String: Any]]
        expect(values?.count == 2 && values?.last?["ttl"] == nil, "values: \(values ?? [])")
        let bytes = values?.first ?? [:]
        expect(
            bytes["data"] as? String == "AP8=" && bytes["evictable"] as? Bool == true, "\(bytes)")
        let register = try sendRequest(
            "PUT", node, "/registers/\(name)-deleted", #"{"value": "b"}"#)
        expect(register.json["version"] as? Int ?? 0 > 1, "deleted register: \(register.json)")
        let job = try sendRequest("GET", node, "/queue/\(name)-traced")
        expect("\(job.json)".contains(Self.trace), "traced job: \(job.json)")
        // The next node is asked too.
        let receipt = job.json["receipt"] as? String ?? ""
        _ = try sendRequest(
            "POST", node, "/queue/\(name)-traced/nack", #"{"receipt": "\#(receipt)"}"#)
        return missing
    }
}
