import Foundation
import LiveLoop
import LiveServer
import Testing

@testable import IntegrationSupport

/// Variants of `text` in UTF-8, with the marks and line endings that editors add.
private func encodings(_ text: String) -> [(encoding: String, bytes: [UInt8])] {
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
    let windows = lines.joined(separator: "\r\n")
    let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]
    return [
        ("as it is", Array(text.utf8)),
        ("CR LF", Array(windows.utf8)),
        ("CR", Array(lines.joined(separator: "\r").utf8)),
        ("BOM and CR LF", byteOrderMark + Array(windows.utf8)),
        ("empty lines around", Array(("\n\n" + text + "\n\n\n").utf8)),
    ]
}

/// `text` in UTF-16 with and without a byte order mark, and in Latin-1.
private func otherEncodings(_ text: String) -> [[UInt8]] {
    let little = text.utf16.flatMap { [UInt8($0 & 255), UInt8($0 >> 8)] }
    let ascii: [UInt8] = Array(text.utf8).filter { $0 < 0x80 }.flatMap { [$0, UInt8(0)] }
    return [[0xFF, 0xFE] + little, ascii, text.unicodeScalars.map { UInt8($0.value) }]
}

@Suite("encodings and spellings of settings")
struct SavedSettingsTests {
    private let directory = TemporaryDirectory()
    private static let key = String(repeating: "5a", count: 32)

    private func read(_ variables: [String: String]) throws -> NodeSettings {
        try NodeSettings(arguments: [], environment: variables)
    }

    private func refusal(_ variables: [String: String]) -> String {
        do throws(SettingError) {
            _ = try NodeSettings(arguments: [], environment: variables)
            return ""
        } catch { return error.description }
    }

    private func file(_ bytes: [UInt8]) throws -> String {
        let path = directory.path + "/settings"
        try write(bytes, to: path)
        return path
    }

    @Test("a configuration file parses the same however it is saved, if it is UTF-8")
    func configuration() throws {
        let text = """
            {
                // The members.
                "Peers": [
                    {"id": 1, "address": "127.0.0.1:7001"},
                    {"ID": "node2", "Address": " 127.0.0.1:7002 "},
                ],
                "DATA_DIR": "/srv/zoë",
                "log-level": "Debug", # until Monday
                "_note": "ours",
                "comment": "\\"// /* #,]", /* theirs,
                too */
                "insecure": true,
            }
            """
        for (encoding, bytes) in encodings(text) {
            let settings = try read(["CONFIG_FILE": file(bytes)])
            #expect(settings.members.map(\.endpoint.port) == [7001, 7002], "\(encoding)")
            #expect(settings.dataDirectory == "/srv/zoë", "\(encoding)")
            #expect(settings.logLevel == .debug, "\(encoding)")
            #expect(settings.ignoredKeys == ["comment"], "\(encoding)")
        }
        for bytes in otherEncodings(text) {
            #expect(refusal(["CONFIG_FILE": try file(bytes)]).contains("save the text as UTF-8"))
        }
    }

    @Test(
        "an error in a configuration file names its line or the closest setting"
    )
    func syntaxErrors() throws {
        let cases = [
            (#"{"pers": "1=127.0.0.1:7001"}"#, #"no setting "pers"; the nearest is "peers""#),
            (#"{"port": 1, "PORT": 2}"#, #""PORT" is there twice, also as "port""#),
            ("{\n\"port\": 1\n\"bind\": 2}", "line 3: a comma or a bracket is missing"),
            ("{/*\n*/\"port\" 1}", "line 2: there is no colon after the text in column 3"),
            ("{\n\"data_dir\": /srv}", "line 2: the text in column 13 is not a JSON value"),
            ("{\"port\": 1", "it ends before its last bracket"),
            (#"{"redis_password": "sec\qret"}"#, "a backslash in a string must be doubled"),
            (#"{"data_dir": "\ud800"}"#, #"invalid \u escape"#),
            ("{\u{201C}port\u{201D}: 1}", "U+201C"), ("{\u{A0}\"port\": 1}", "U+00A0"),
            ("{'port': 1}", "double quotes"), (#"{"port": None}"#, "not a JSON value"),
            (#"{"port": 1} /* open"#, "unexpected data after the value"),
            (#"{"peers": {"node1": "a:1"}}"#, "must be a list"),
            (#"{"peers": [{"id": 1, "host": "a", "port": 1}]}"#, "needs an id and an address"),
        ]
        for (text, reason) in cases {
            let line = refusal(["CONFIG_FILE": try file(Array(text.utf8))])
            #expect(line.hasPrefix("CONFIG_FILE=") && line.contains(reason), "\(text): \(line)")
            #expect(!line.contains("qret"))
        }
        let latin = refusal(["CONFIG_FILE": try file(Array("{\n\"data_dir\": \"".utf8) + [0xEB])])
        #expect(latin.contains("line 2 is not UTF-8"), "\(latin)")
    }

    @Test("an environment file parses the same however it is saved, if it is UTF-8")
    func variables() throws {
        let text = """
            # Our cluster
            PEERS="1=127.0.0.1:7001, 2=127.0.0.1:7002"
            CLUSTER_KEY = '\(Self.key)'
            DATA_DIR=/srv/zoë
            PORT=8000
            """
        for (encoding, bytes) in encodings(text) {
            let path = try file(bytes)
            let file = try EnvironmentFile(path: path)
            #expect(file.variables.count == 4, "\(encoding): \(file.variables)")
            let settings = try read(file.variables)
            #expect(settings.members.map(\.endpoint.port) == [7001, 7002], "\(encoding)")
            #expect(settings.keySource == .cluster && settings.http?.port == 8000, "\(encoding)")
            #expect(settings.dataDirectory == "/srv/zoë", "\(encoding)")
        }
        for bytes in otherEncodings(text) {
            let error = #expect(throws: SettingError.self) {
                try EnvironmentFile(path: file(bytes))
            }
            #expect(error?.description.contains("save the text as UTF-8") == true)
        }
    }

    @Test("deploy.sh passes the keys from its settings file to the nodes, if it is UTF-8")
    func deploy() throws {
        // This fake docker lets the script run until it creates the secret.
        let docker = """
            #!/bin/bash
            case "$1 $2" in
                "info --format") echo "active true" ;;
                "node ls") echo m ;;
                "secret create") cat >"$SECRET" ;;
                "service ls" | "network ls") ;;
                *) exit 1 ;;
            esac
            """
        try write(Array(docker.utf8), to: directory.path + "/docker")
        chmod(directory.path + "/docker", 0o755)
        let secret = directory.path + "/secret"
        let environment = ["PATH": directory.path + ":/usr/bin:/bin", "SECRET": secret]
        let text = """
            # Our cluster, for Zoë
            export VERSION="v1.0"
                CLUSTER_KEY = \(Self.key)
            REGISTRY=localhost
            """
        for (encoding, bytes) in encodings(text) {
            unlink(secret)
            let script = package + "/deployment/scripts/deploy.sh"
            let (_, output) = try runToEnd(script, ["-e", try file(bytes)], environment)
            #expect(
                String(decoding: contents(of: secret), as: UTF8.self)
                    == #"{"cluster_key": "\#(Self.key)", "encryption_key": ""}"#,
                "\(encoding): \(output)")
        }
        let refused =
            otherEncodings(text).map { ($0, "save it as UTF-8") }
            + [(Array("ACCESS=\u{201C}closed\u{201D}".utf8), "line 1: replace the curly quote")]
        for (bytes, reason) in refused {
            let script = package + "/deployment/scripts/deploy.sh"
            let (end, output) = try runToEnd(script, ["-e", try file(bytes)], environment)
            #expect(end == .exited(1) && output.contains(reason), "\(output)")
        }
        let short = try file(Array("CLUSTER_KEY=abc\n".utf8))
        let (end, output) = try runToEnd(
            package + "/deployment/scripts/deploy.sh", ["-e", short], environment)
        #expect(end == .exited(1) && output.contains("CLUSTER_KEY"), "\(output)")
        #expect(!output.contains("abc"))
    }

    @Test("members keep their IDs in every list syntax")
    func members() throws {
        let expected = [7001, 7002, 7003] as [UInt16]
        let lists = [
            ("PEERS", "1=127.0.0.1:7001, 2=127.0.0.1:7002, 3=127.0.0.1:7003,"),
            ("PEERS", "\"3=127.0.0.1:7003\n1=127.0.0.1:7001\n2=127.0.0.1:7002\n\""),
            ("PEERS", "node1:127.0.0.1:7001; node2:127.0.0.1:7002; node3:127.0.0.1:7003\r"),
            ("PEERS", "node3 = 127.0.0.1:7003 node2 = 127.0.0.1:7002 node1 = 127.0.0.1:7001"),
            (
                "PEERS",
                #"[{"id":2,"address":"127.0.0.1:7002"},{"id":1,"address":"127.0.0.1:7001"},{"id":3,"address":"127.0.0.1:7003"}]"#
            ),
            ("ALL_NODES", "http://127.0.0.1:7001/ http://127.0.0.1:7002/ http://127.0.0.1:7003/"),
            (
                "ALL_NODES",
                #"["http://127.0.0.1:7001", "http://127.0.0.1:7002", "http://127.0.0.1:7003"]"#
            ),
            ("ALL_NODES", "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003"),
            (
                "PEER_NODES",
                "node3: http://127.0.0.1:7003/RPC2, node2: HTTP://127.0.0.1:7002, 1=127.0.0.1:7001"
            ),
            (
                "PEER_NODES",
                "node2=http://127.0.0.1:7002,node1=http://127.0.0.1:7001,3=127.0.0.1:7003"
            ),
        ]
        for (variable, text) in lists {
            let settings = try read([variable: text])
            #expect(settings.members.map(\.id.rawValue) == [1, 2, 3], "\(text)")
            #expect(settings.members.map(\.endpoint.port) == expected, "\(text)")
        }
        let shared = ["INSECURE": "1", "ALL_NODES": "http://server1:8001,http://server1:8002"]
        #expect(try read(shared).members.map(\.endpoint.port) == [8001, 8002])
        let others = try read(["FEDERATION_PEERS": "east: http://a:9090,\n west = http://b:9090,"])
        #expect(others.federation.peers.map(\.name.text) == ["east", "west"])
    }

    @Test("a data directory whose name has the value's quotes is not taken for absent")
    func quotedDirectory() throws {
        let path = try file([])
        try #require(rename(path, path + "\r") == 0)
        #expect(throws: SettingError.self) { try read(["DATA_DIR": path + "\r"]) }
        try #require(rename(path + "\r", path) == 0)
        #expect(try read(["DATA_DIR": path + "\r"]).dataDirectory == path)
    }

    @Test("quotes and whitespace around a value are ignored, and their lookalikes are refused")
    func values() throws {
        for text in ["d", "d\r", " 'd' ", "\u{A0}d\u{A0}"] {
            #expect(try read(["DATA_DIR": text]).dataDirectory == "d", "\(text.debugDescription)")
        }
        for (text, cause) in [
            ("\u{FEFF}d", "U+FEFF"), ("\u{201C}d\u{201D}", "U+201C"), ("d\u{200B}", "U+200B"),
            ("zo\u{FFFD}", "not UTF-8"),
        ] {
            let json = try file(Array(#"{"data_dir": "\#(text)"}"#.utf8))
            for line in [refusal(["DATA_DIR": text]), refusal(["CONFIG_FILE": json])] {
                #expect(line.hasPrefix("DATA_DIR") && line.contains(cause), "\(line)")
            }
        }
        for text in ["512M", "512m", "512 MB", "512MiB"] {
            #expect(try read(["STATE_LIMIT": text]).limits.stateBytes == 512 << 20, "\(text)")
        }
        let redis = try read([
            "REDIS_HOST": "redis://10.0.0.1:6380/", "REDIS_PASSWORD": "\" a\"\r\n",
        ]).redis
        #expect(redis?.endpoint == Endpoint(host: "10.0.0.1", port: 6380))
        #expect(redis?.password == "\" a\"")
        #expect(!refusal(["REDIS_HOST": "redis://:secret@10.0.0.1"]).contains("secret"))
        #expect(Setting.typoWarnings(about: ["PEER", "peers", "PATH", "PEERS"]).count == 2)
    }
}
