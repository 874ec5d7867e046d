import Glibc
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport
@testable import LiveNet

/// systemd's own parser, from the library of the installed version.
private struct Systemd: @unchecked Sendable {
    private typealias List = UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>
    private typealias Load =
        @convention(c) (OpaquePointer?, UnsafePointer<CChar>, UnsafeMutablePointer<List?>) -> Int32
    private typealias Clean = @convention(c) (List?, OpaquePointer?, OpaquePointer?) -> List?

    private let load: Load
    private let clean: Clean

    static let installed: Systemd? = {
        var found = glob_t()
        defer { globfree(&found) }
        // The library has no stable ABI, so only versions with known signatures are loaded.
        guard glob("/usr/lib/*/systemd/libsystemd-shared-25[2-7].so", 0, nil, &found) == 0,
            let library = dlopen(found.gl_pathv[0], RTLD_NOW),
            let load = dlsym(library, "load_env_file"),
            let clean = dlsym(library, "strv_env_clean_with_callback")
        else { return nil }
        return Systemd(
            load: unsafeBitCast(load, to: Load.self), clean: unsafeBitCast(clean, to: Clean.self))
    }()

    /// The sorted assignments that a service would get; nil if it would fail to start.
    func read(_ path: String) -> [[UInt8]]? {
        var list: List?
        guard load(nil, path, &list) >= 0 else { return nil }
        var assignments: [[UInt8]] = []
        list = clean(list, nil, nil)
        while let entry = list?[assignments.count] {
            assignments.append(Array(String(cString: entry).utf8))
            free(entry)
        }
        free(list)
        return assignments.sorted { $0.lexicographicallyPrecedes($1) }
    }
}

@Suite("environment files")
struct EnvironmentFileTests {
    private func read(_ text: String, version: Int = 252) throws -> EnvironmentFile {
        try EnvironmentFile(Array(text.utf8), systemdVersion: version)
    }

    @Test(
        "random files are read exactly as systemd reads them", .long,
        .enabled(if: Systemd.installed != nil))
    func likeSystemd() throws {
        let directory = TemporaryDirectory()
        let path = directory.path + "/file"
        let pieces = [
            "\nA=", "\nB=", "\nC_1 = ", "\n#", "\n", "\n", "\r", "\\", "\\", "\"", "'", " ", "\t",
            "=",
            "#", ";", "$", "`", "x", "1", "export ", "\u{A0}", "\u{FEFF}", "\u{1}", "\u{C}", "é",
        ]
        var state: UInt64 = 1
        for round in 0..<3_000 {
            let text = (0..<14).map { _ in
                state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
                return pieces[Int(state >> 33) % pieces.count]
            }.joined()
            let broken: [[UInt8]] = [[0], [0xE9], [0xEF, 0xBF, 0xBE]]
            try write(
                Array(text.utf8) + (round % 100 == 0 ? broken[round / 100 % 3] : []), to: path)
            let parsed = (try? EnvironmentFile(path: path))?.variables.map {
                Array("\($0)=\($1)".utf8)
            }
            try #require(
                parsed?.sorted { $0.lexicographicallyPrecedes($1) }
                    == Systemd.installed?.read(path),
                "\(round): \(text.debugDescription)")
        }
    }

    @Test("a backslash continues a comment before version 254, and all versions get the warning")
    func comments() throws {
        let text = "PORT=1\n# see C:\\\n; and D:\\\nACCESS=closed\n"
        for (version, access) in [(253, nil), (254, "closed")] {
            let file = try read(text, version: version)
            #expect(file.variables["ACCESS"] == access)
            #expect(
                file.warnings.count == 1 && file.warnings[0].contains("ignores line 4 (ACCESS)"))
        }
    }

    @Test(
        "a misleading line gets one warning",
        arguments: [
            ("export ACCESS=closed", "line 1: remove export before ACCESS"),
            ("\u{FEFF}ACCESS=closed", "byte order mark"),
            ("\r\nACCESS\u{200B}=closed", "line 2: a name cannot contain U+200B"),
            ("\u{A0}ACCESS=closed", "U+00A0"), ("\u{410}CCESS=closed", "U+0410"),
            ("ACCESS: closed", "not of the form NAME=value"),
            ("access=closed", "did you mean ACCESS?"),
            ("LOG_LEVL=info", "did you mean LOG_LEVEL?"),
            ("ACCESS=closed\nACCESS=open", "line 1 has no effect: line 2"),
            ("DATA_DIR=/a\\\nACCESS=closed", "line 2 does not set ACCESS"),
            ("DATA_DIR='/a\nACCESS=closed'", "line 2 does not set ACCESS"),
            ("DATA_DIR=\"/a", "never closed"),
            ("PEERS=1=a:1,\\\n#2=b:1", "line 2 is not a comment"),
            ("DATA_DIR=/a # data", "includes the #"), ("DATA_DIR=\"/a\" # data", "includes the #"),
            ("DATA_DIR=/a ACCESS=closed", "assignment to ACCESS"),
            ("DATA_DIR=$HOME/a", "does not expand"),
            ("REDIS_PASSWORD=sec\\ret", "loses a backslash"),
            ("PEERS=1=a:1,\\ \n", "loses a backslash"),
            ("PEERS=1=a:1,\\\r\n", "loses a backslash"), ("REDIS_PASSWORD=sec\u{AD}ret", "U+00AD"),
            ("# closed\u{2028}ACCESS=closed", "U+2028 is not a line break"),
        ])
    func warnings(text: String, cause: String) throws {
        let warnings = try read(text).warnings
        #expect(warnings.count == 1 && warnings[0].contains(cause), "\(warnings)")
        #expect(!warnings.joined().contains("sec"))
    }

    @Test("a well-formed file gets no warning")
    func plain() throws {
        let file = try read(
            """
            \u{FEFF}# a=b
            #PEERS=1=a:1,\\
            #  2=b:1
            PEERS="node1=a:1,
              node2=b:1"
              ACCESS = closed\r
            REDIS_PASSWORD='a #b $c \\d'
            DATA_DIR=/srv/zoë#1
            """)
        #expect(file.warnings == [])
        #expect(file.variables["REDIS_PASSWORD"] == "a #b $c \\d" && file.variables.count == 4)
        #expect(
            try EnvironmentFile(path: package + "/deployment/systemd/parley.env").warnings == [])
    }
}

@Suite("CPU quotas of cgroups")
struct CPUQuotaTests {
    @Test("cgroup v2: the smallest quota of the unit and its slices applies")
    func version2() {
        var files = [
            "/proc/self/cgroup": "0::/system.slice/parley@node1.service\n",
            "/proc/self/mountinfo":
                "26 22 0:23 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw\n",
            "/sys/fs/cgroup/system.slice/parley@node1.service/cpu.max": "max 100000\n",
        ]
        #expect(CPUQuota.cores { files[$0] } == nil)
        files["/sys/fs/cgroup/system.slice/parley@node1.service/cpu.max"] = "250000 100000\n"
        #expect(CPUQuota.cores { files[$0] } == 3)
        files["/sys/fs/cgroup/system.slice/cpu.max"] = "200000 100000\n"
        #expect(CPUQuota.cores { files[$0] } == 2)
        files["/sys/fs/cgroup/cpu.max"] = "5000 100000\n"
        #expect(CPUQuota.cores { files[$0] } == 1)
    }

    @Test("cgroup v1: a container sees its own group at the mount point")
    func version1() {
        var files = [
            "/proc/self/cgroup": "5:cpuset:/other\n4:cpu,cpuacct:/docker/7a\n0::/\n",
            "/proc/self/mountinfo":
                "31 30 0:27 /docker/7a /sys/fs/cgroup/cpu,cpuacct ro - cgroup cgroup rw,cpu,cpuacct\n",
            "/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us": "-1\n",
            "/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us": "50000\n",
        ]
        #expect(CPUQuota.cores { files[$0] } == nil)
        files["/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us"] = "200000\n"
        #expect(CPUQuota.cores { files[$0] } == 4)
    }
}
