import CReport
import LiveCodecs
import LiveRoutes
import Protocols
import SimCodecs
import SimNet
import TestTiers
import Testing

@testable import SimWorld

/// The report page of a run is complete, reproducible and self-contained.
@Suite struct ReportTests {
    private static let template = Array(
        UnsafeBufferPointer(start: report_page(), count: report_page_size()))

    private func recorded(_ seed: UInt64, mix: Mix = .swarm) -> World {
        var world = World(seed: seed, mix: mix, duration: .seconds(20), codecs: chatCodecs)
        world.beginRecording()
        _ = world.run()
        return world
    }

    private func page(_ seed: UInt64) -> [UInt8] {
        recorded(seed).reportPage(command: "replay", commit: "none", template: Self.template)
    }

    private func count(_ world: World, _ fault: Fault) -> Int {
        Int(world.statistics.faults[Int(fault.rawValue)])
    }

    @Test(
        "recording does not change the run, and its counts equal the statistics", .long,
        arguments: 0..<4 as Range<UInt64>)
    func countsAgree(seed: UInt64) throws {
        for mix in [Mix.swarm, .bytes] {
            let world = recorded(seed, mix: mix)
            if mix == .swarm {
                var plain = World(seed: seed, duration: .seconds(20), codecs: chatCodecs)
                #expect(world.result == plain.run())
            }
            let recorder = try #require(world.recorder)
            #expect(recorder.steps == world.statistics.events)
            #expect(recorder.messages.count { $0.isCopy } == count(world, .messageDuplicated))
            let lost = recorder.messages.count {
                $0.fate == .lost && $0.from < world.simNodes.count && $0.to < world.simNodes.count
            }
            #expect(lost == count(world, .messageLost))
            for fault in [Fault.crash, .restart, .partition, .pause, .diskStall, .wallJump] {
                let seen = recorder.moments.filter {
                    $0.kind == .fault && recorder.strings[Int($0.text)] == "\(fault)"
                }
                #expect(seen.reduce(0) { $0 + Int($1.value) } == count(world, fault))
            }
            for mark in Mark.allCases {
                let seen = recorder.moments.filter {
                    $0.kind == .mark && recorder.strings[Int($0.text)] == "\(mark)"
                }
                let total = seen.reduce(0) { $0 + $1.value }
                #expect(total == world.statistics.marks[Int(mark.rawValue)])
            }
        }
    }

    @Test(
        "every message that arrived at a node is a traced step", .long,
        arguments: [1, 2, 7] as [UInt64])
    func arrivalsAreSteps(seed: UInt64) throws {
        for mix in [Mix.calm, .swarm, .bytes] {
            var world = World(seed: seed, mix: mix, duration: .seconds(15), codecs: chatCodecs)
            world.beginRecording()
            world.beginTrace()
            _ = world.run()
            let steps = world.takeTrace().count { line in
                let words = line.split(separator: " ")
                return words.count > 3 && words[1].hasPrefix("node") && words[2] == "from"
            }
            let recorder = try #require(world.recorder)
            let isOfPeers = { (message: Recorder.Message) in
                message.from < recorder.nodes && message.to < recorder.nodes
            }
            // A forged message is created at its receiver, so it is never in flight.
            let forged = world.statistics.faults[Int(Fault.messageForged.rawValue)]
            let arrived = recorder.messages.count { isOfPeers($0) && $0.fate == .arrived }
            #expect(arrived == steps - Int(forged))
            #expect(recorder.messages.allSatisfy { $0.ended == -1 || $0.ended >= $0.sent })
            #expect(
                zip(recorder.messages, recorder.messages.dropFirst()).allSatisfy {
                    $0.sent <= $1.sent
                })
        }
    }

    @Test("the history has every operation that the clients recorded", .long)
    func historyIsComplete() throws {
        let world = recorded(3, mix: .calm)
        let operations = try #require(world.recorder).operations.all
        #expect(operations.count > 30)
        #expect(operations.allSatisfy { $0.returned == -1 || $0.returned >= $0.invoked })
        #expect(operations.allSatisfy { $0.returned >= 0 || $0.outcome == .pending })
        #expect(operations.count { $0.outcome == .done } > operations.count / 2)
        #expect(Set(operations.map(\.client)).count == world.clients.count)
    }

    @Test("the last spans of a calm run match the final roles, terms and commit indexes", .long)
    func finalSpans() throws {
        let world = recorded(3, mix: .calm)
        let recorder = try #require(world.recorder)
        for (host, node) in world.nodes.enumerated() {
            let last = try #require(recorder.spans.last { $0.host == host })
            #expect(last.status == 0)
            #expect(last.band == node.raft.role.rawValue)
            #expect(last.color == node.raft.term.rawValue)
            let committed = recorder.progress.last { $0.host == host && !$0.isApply }
            #expect(committed?.index == node.raft.commitIndex.rawValue)
        }
        #expect(recorder.bars == [])
    }

    @Test("the report data is valid and complete JSON", .long, arguments: [0, 1, 4] as [UInt64])
    func dataIsJSON(seed: UInt64) throws {
        let world = recorded(seed)
        let recorder = try #require(world.recorder)
        var data = ReportData(world, command: "replay", commit: "none")
        let reader = JSONReader(maximumBytes: 1 << 26)
        try reader.parse(data.json())
        #expect(reader.int64("nodes") == Int64(world.simNodes.count))
        #expect(reader.int64("events") == Int64(world.statistics.events))
        #expect(reader.string("seed") == "\(seed)")
        for column in ["t", "d", "p", "k", "r", "s"] as [StaticString] {
            #expect(reader.count("messages", column) == recorder.messages.count)
        }
        #expect(reader.count("spans") == recorder.spans.count)
        #expect(reader.count("operations") == recorder.operations.all.count)
        #expect((reader.count("strings") ?? 0) >= recorder.strings.count)
    }

    @Test("strings are escaped so that they cannot close the enclosing script element")
    func textsAreEscaped() throws {
        let json = JSONWriter.object {
            $0.field("text", ScriptSafeString("</script> \"quoted\" \\ \n\u{1} ünï"))
        }
        let reader = JSONReader()
        try reader.parse(json)
        #expect(reader.string("text") == "</script> \"quoted\" \\ \n\u{1} ünï")
        #expect(!json.contains(UInt8(ascii: "<")))
    }

    @Test("the page loads nothing and contains no external address", .long)
    func pageIsSelfContained() throws {
        // The run's data is inert JSON, and may quote messages such as `fetch(id:offset:count:)`.
        let lines = String(decoding: page(2), as: UTF8.self)
            .split(separator: "\n", omittingEmptySubsequences: false)
        let start = try #require(
            lines.firstIndex(of: #"<script id="data" type="application/json">"#))
        let end = try #require(lines[start...].firstIndex(of: "</script>"))
        #expect(!lines[start + 1..<end].contains { $0.contains("<") })
        let page = (lines[...start] + lines[end...]).joined(separator: "\n")
        for text in ["http:", "https:", "//cdn", "src=", "href=", "@import", "url(", "fetch("] {
            #expect(!page.contains(text), "the page has \(text)")
        }
        #expect(page.hasPrefix("<!doctype html>"))
        #expect(page.hasSuffix("</html>\n"))
    }

    @Test("the same seed gives the same page, byte for byte", .long)
    func pagesRepeat() {
        let pages = (0..<2).map { _ in page(5) }
        #expect(pages[0] == pages[1])
        #expect(pages[0] != page(6))
    }
}
