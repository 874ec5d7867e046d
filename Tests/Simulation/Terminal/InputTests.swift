import Protocols
import TerminalClient
import Testing

@Suite("Typed, pasted and saved input")
struct InputTests {
    /// Feeds the bytes `parts` at a time, and returns each line's text or its error.
    private func lines(_ bytes: [UInt8], parts: Int, limit: Int = 100) -> [String] {
        var reader = InputLines(limit: limit)
        var lines: [InputLines.Line] = []
        for start in stride(from: 0, to: bytes.count, by: parts) {
            lines += reader.append(Array(bytes[start..<min(start + parts, bytes.count)]))
        }
        lines += reader.end()
        #expect(lines.map(\.number) == Array(1..<lines.count + 1))
        return lines.map { $0.text ?? "! \($0.error ?? "")" }
    }

    @Test(
        "lines are the same for any line ending, and after a byte order mark",
        arguments: [1, 2, 3, 7, 100])
    func savedLines(parts: Int) {
        let text = "één\n\n/var 日本 👋🏽\n  x"
        let expected = ["één", "", "/var 日本 👋🏽", "  x"]
        let windows = text.replacing("\n", with: "\r\n")
        for bytes in [
            Array(text.utf8), Array((text + "\n").utf8), Array("\u{FEFF}\(windows)".utf8),
            Array(text.replacing("\n", with: "\r").utf8),
        ] {
            #expect(lines(bytes, parts: parts) == expected)
        }
        #expect(lines([], parts: parts) == [])
    }

    @Test("an invalid line is refused with its number, and the others are kept")
    func noText() {
        let long = String(repeating: "x", count: 101)
        let bytes = Array("a\nM".utf8) + [0xFC] + Array("ller\nb\n\(long)\nc\0\nd".utf8)
        #expect(
            lines(bytes, parts: 4) == [
                "a", "! line 2 is not UTF-8: save the text as UTF-8", "b",
                "! line 4 is longer than 100 bytes",
                "! line 5 has a NUL byte, as UTF-16 does: save the text as UTF-8",
                "d",
            ])
    }

    @Test("no line of UTF-16 is accepted", arguments: ["\u{FEFF}a\nb", "a\nb", "你好\n上上\n"])
    func utf16(text: String) {
        let bytes = text.utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
        #expect(
            Set(lines(bytes, parts: 100))
                == ["! the input has NUL bytes, as UTF-16 does: save the text as UTF-8"])
    }

    @Test("addresses are accepted in the forms that people paste")
    func addresses() {
        #expect(
            NodeAddresses.list(" http://a:1/, b:2;c:3\n[::1]:4 ,")
                == ["http://a:1/", "b:2", "c:3", "[::1]:4"])
        let authorities = ["a:1", "a:1/", "http://a:1/", "HTTP://a:1", "ws://a:1/"].map {
            NodeAddresses.http($0)?.authority
        }
        #expect(authorities == Array(repeating: "a:1", count: 5))
        #expect(NodeAddresses.http("https://a/")?.authority == "a:443")
        #expect(NodeAddresses.http("http://[::1]/")?.authority == "[::1]:80")
        #expect(NodeAddresses.http("wss://a:1")?.isEncrypted == true)
        #expect(NodeAddresses.http("a:1")?.isEncrypted == nil)
        // An address is refused if it has parts that would be ignored, or an unsupported scheme.
        for wrong in ["http://a:1/?b", "a:1/b#c", "http://a:1/é", "ftp://a:1", "http://ann@a:1/"] {
            #expect(NodeAddresses.http(wrong) == nil, "\(wrong)")
        }
        #expect(NodeAddresses.webSocket("http://a:1/") == WebSocketURL("ws://a:1"))
        #expect(NodeAddresses.webSocket("https://a/chat") == WebSocketURL("wss://a/chat/"))
        #expect(NodeAddresses.webSocket("wss://a/chat") == WebSocketURL("wss://a/chat"))
        let prefixes = ["a:1", "http://a:1/", "a:1/b", "https://a/b/c/"].map {
            NodeAddresses.http($0)?.prefix
        }
        #expect(prefixes == ["", "", "/b", "/b/c"])
        #expect(NodeAddresses.webSocket("a:1") == WebSocketURL("ws://a:1"))
        #expect(NodeAddresses.webSocket("ftp://a:1") == nil)
        #expect(NodeAddresses.plaintext(in: "ws://a:1, b:2, wss://c:3") == [nodeA])
    }

    @Test("a prompt line is split into words as in a shell")
    func prompt() {
        for (line, words) in [
            ("send-image cat.png  dog.png ", ["send-image", "cat.png", "dog.png"]),
            (#"send 'my cat.gif' "a \"b\".gif""#, ["send", "my cat.gif", #"a "b".gif"#]),
            (#"send my\ cat.gif 'it'\''s.gif'"#, ["send", "my cat.gif", "it's.gif"]),
            ("send it's.png isn't.png", ["send", "it's.png", "isn't.png"]),
            (#"send a\b.png ''"#, ["send", #"a\b.png"#, ""]), ("  ", []),
        ] {
            #expect(PromptWords.split(line) == words, "\(line)")
        }
        #expect(PromptWords.split("send 'my cat.gif") == nil)
    }

    @Test("only the widest columns of a table shrink in a narrow terminal")
    func widths() {
        #expect(TextLayout.widths([500, 9, 32], in: 80) == [35, 9, 32])
        #expect(TextLayout.widths([20, 9], in: 80) == [20, 9])
        #expect(TextLayout.widths([500, 500], in: 10) == [8, 8])
    }

    @Test("end of input waits for a pending room list")
    func listBeforeEnd() {
        var run = SessionRun()
        run.joinTea()
        #expect(run.step(.list) == [.send(.discoverRooms)])
        #expect(run.step(.finish) == [])
        #expect(run.receive(.globalRoomsList([tea])) == [.notify(.rooms([tea])), .close])
    }

    @Test("a message that is too long is not truncated, and stays in the input line")
    func tooLong() {
        var run = AppRun()
        run.openTea()
        run.type(String(repeating: "x", count: 5_001))
        #expect(run.press(.enter) == [])
        #expect(run.rows.contains { $0.contains("5000 characters") })
        _ = run.press(.backspace)
        #expect(run.press(.enter).count == 1)
    }
}
