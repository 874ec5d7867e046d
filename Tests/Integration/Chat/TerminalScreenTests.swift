import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("the chat client in a terminal", .long)
    struct TerminalScreen {
        private func nodes(_ nodes: [NodeProcess]) -> String {
            nodes.map { "127.0.0.1:\($0.ports.webSocket)" }.joined(separator: ",")
        }

        private func command(_ arguments: String, before: String = "") throws -> String {
            "clear; \(before) \(try program("parley")) chat \(arguments); echo code $?"
        }

        /// Waits for the exit code and checks that the terminal is restored.
        private func expectExit(_ pane: TerminalPane, code: Int, settings: String) throws {
            try pane.wait(for: "code \(code)")
            try pane.wait(for: TerminalPane.prompt)
            #expect(try pane.expand("#{alternate_on} #{cursor_flag} #{keypad_flag}") == "0 1 0")
            #expect(try pane.settings() == settings)
        }

        @Test("connects, creates a room, chats, fails over, and restores the terminal")
        func conversation() throws {
            let cluster = try Cluster()
            let pane = try TerminalPane()
            let settings = try pane.settings()
            try pane.run(try command("--node \(nodes(cluster.nodes))"))

            // The connection form, then the room list.
            try pane.wait(for: " Parley: connect")
            try pane.type("ann")
            try pane.press("Enter")
            try pane.wait(for: "There are no rooms; press c to create one.")
            try pane.press("c")
            try pane.type("tea")
            try pane.press("Enter")
            let home = cluster.nodes[0].ports.webSocket
            try pane.wait(for: "* joined tea on 127.0.0.1:\(home), 1 in the room")

            // A second user, and multibyte text in both directions.
            let list = try cluster.nodes[1].connect()
            let rooms = try list.request("discover_rooms", for: "global_rooms_list")
            list.close()
            let room = (rooms.data["rooms"] as? [[String: Any]])?.first?["room_id"] as? String
            let ben = RoomClient("ben", try #require(room), nodes: Array(cluster.nodes[1...]))
            try RoomClient.run([ben], within: 30) { ben.isJoined }
            try pane.wait(for: "* ben joined")
            try pane.wait(for: "│ ben")
            try pane.type("hällo 日本語")
            try pane.press("Enter")
            try RoomClient.run([ben], within: 30) { ben.received.last?.content == "hällo 日本語" }
            ben.queue = ["grüße 😀 back"]
            try RoomClient.run([ben], within: 30) { ben.isDone }
            try pane.wait(for: "ben: grüße 😀 back")
            try pane.wait(for: "ann: hällo 日本語")

            // The node dies. Messages that both users send during the failover arrive exactly once.
            cluster.nodes[0].kill()
            try pane.type("while away")
            try pane.press("Enter")
            ben.queue = ["meanwhile"]
            try RoomClient.run([ben], within: 60) {
                ben.isDone && ben.received.contains { $0.content == "while away" }
                    && ben.received.contains { $0.content == "meanwhile" }
            }
            try pane.wait(for: "* 127.0.0.1:\(home): connection lost")
            try pane.wait(for: "* back in tea on 127.0.0.1:\(cluster.nodes[1].ports.webSocket)")
            try pane.wait(for: "ben: meanwhile")
            let rows = try pane.wait(for: "ann: while away") {
                $0.contains { $0.contains("ann: while away") }
                    && !$0.contains { $0.contains("  ... ") }
            }
            let displayed = rows.compactMap { row in
                ben.received.first { row.contains(": \($0.content) ") }?.content
            }
            #expect(displayed == ben.received.map(\.content))
            #expect(ben.faults == [])
            ben.leave()
            try pane.wait(for: "* ben left")

            // Return to the list, delete the room, and quit.
            try pane.press("Escape")
            try pane.wait(for: " Parley: 1 room")
            try pane.wait(for: "> tea")
            try pane.press("r")
            try pane.wait(for: " Parley: 1 room")
            try pane.press("d")
            try pane.wait(for: " Delete tea? y deletes it")
            try pane.press("y")
            try pane.wait(for: " the room is deleted")
            try pane.wait(for: "There are no rooms; press c to create one.")
            try pane.press("q")
            try expectExit(pane, code: 0, settings: settings)
        }

        @Test("adapts to the terminal's size, and scrolls")
        func sizes() throws {
            let cluster = try Cluster(1)
            let room = try cluster.nodes[0].createRoom("tea")
            let speaker = RoomClient("speaker", room, nodes: cluster.nodes)
            speaker.queue = (1...40).map { "message \($0)" }
            try RoomClient.run([speaker], within: 30) { speaker.isDone }
            let pane = try TerminalPane()
            let node = nodes(cluster.nodes)
            try pane.run(try command("--node \(node) --user ann --room tea", before: "LC_ALL=C"))
            try pane.wait(for: "│ speaker")
            let rows = try pane.wait(for: "speaker: message 40")
            #expect(rows[21].contains("speaker: message 40"))
            try pane.press("PPage")
            let above = try pane.wait(for: "PgDn for more")
            #expect(above[21].contains("speaker: message 20"))
            try pane.press("NPage")
            try pane.wait(for: "speaker: message 40")
            try pane.resize(columns: 40, rows: 10)
            try pane.wait(for: "ten narrow rows") {
                $0.count == 10 && $0[7].contains("speaker: message 40") && $0[9] == ">"
                    && !$0.contains { $0.contains("│") }
            }
            try pane.resize(columns: 100, rows: 30)
            try pane.wait(for: "thirty wide rows") {
                $0.count == 30 && $0[27].contains("speaker: message 40")
                    && $0[1].contains("│ ann")
            }
            // Suspend the program, and resume it with another size.
            try pane.press("C-z")
            try pane.wait(for: "Stopped")
            try pane.resize(columns: 50, rows: 12)
            try pane.run("fg; echo code $?")
            try pane.wait(for: "twelve rows") {
                $0.count == 12 && $0[9].contains("speaker: message 40") && $0[11] == ">"
            }
            // Keys for editing the input line.
            try pane.type("日本x")
            try pane.press("Left", "BSpace", "Home")
            try pane.type(">")
            try pane.press("End")
            try pane.type("!")
            try pane.wait(for: "the edited line") { $0.last == "> >日x!" }
            try pane.press("C-u")
            try pane.type("/quit")
            try pane.press("Enter")
            try pane.wait(for: "code 0")
            speaker.leave()
        }

        @Test("restores the terminal on Ctrl-C, on signals and on a crash")
        func exits() throws {
            let cluster = try Cluster(1)
            let pane = try TerminalPane()
            try pane.run("ulimit -c 0")
            let settings = try pane.settings()
            let chat = try command(
                "--node \(nodes(cluster.nodes)) --user ann --room tea --create")
            for number in [SIGTERM, SIGHUP, SIGABRT, SIGSEGV, SIGINT] {
                try pane.run(chat)
                try pane.wait(for: "* joined tea")
                if number == SIGINT {
                    try pane.press("C-c")
                } else {
                    kill(try pane.child(), number)
                }
                try expectExit(pane, code: Int(128 + number), settings: settings)
            }
        }

        @Test("shows connection errors in the form, and refuses unsupported terminals")
        func failures() throws {
            let pane = try TerminalPane()
            let settings = try pane.settings()
            let port = FreePorts.take(1)[0]
            try pane.run(try command("--node 127.0.0.1:\(port) --user ann"))
            try pane.wait(for: " 127.0.0.1:\(port): cannot connect")
            try pane.wait(for: " User   ann")
            try pane.press("Tab", "C-u")
            try pane.type("nowhere:x")
            try pane.press("Enter")
            try pane.wait(for: "nowhere:x is not an address such as 127.0.0.1:8081")
            try pane.press("Escape")
            try expectExit(pane, code: 0, settings: settings)
            for name in ["dumb", "no-such-terminal"] {
                try pane.run(try command("--user ann", before: "TERM=\(name)"))
                try pane.wait(for: "this terminal does not support full screen; use --plain")
                try expectExit(pane, code: 1, settings: settings)
            }
        }
    }
}
