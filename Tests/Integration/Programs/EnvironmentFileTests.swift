import Glibc
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport
@testable import LiveServer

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
    private func read(_ text: String) throws(SettingError) -> EnvironmentFile {
        try EnvironmentFile(Array(text.utf8))
    }

    @Test(
        "a random file is refused, or read exactly as systemd reads it", .long,
        .enabled(if: Systemd.installed != nil))
    func likeSystemd() throws {
        let directory = TemporaryDirectory()
        let path = directory.path + "/file"
        let pieces = [
            "\nA=", "\nB=", "\nC_1 = ", "\n#", "\n", "\r", "\\", "\"", "'", "\nA='", "'\n", " ",
            "\nB=\"", "\"\n", "\t", "=", "#", ";", "$", "`", "x", "1", "export ", "\u{A0}",
            "\u{FEFF}", "\u{1}", "\u{C}", "é", "\u{301}",
        ]
        let starts = ["A=", "A=", "#", "\u{FEFF}", "\u{FEFF}#", ""]
        var prng = Prng(seed: 1)
        var accepted = 0
        for _ in 0..<6_000 {
            var text = starts[Int(prng.next() % UInt64(starts.count))]
            for _ in 0..<6 { text += pieces[Int(prng.next() % UInt64(pieces.count))] }
            guard let file = try? read(text) else { continue }
            accepted += 1
            try write(Array(text.utf8), to: path)
            let parsed = file.variables.map { Array("\($0)=\($1)".utf8) }
            try #require(
                parsed.sorted { $0.lexicographicallyPrecedes($1) } == Systemd.installed?.read(path),
                "\(text.debugDescription)")
        }
        #expect(accepted > 500)
    }

    @Test(
        "a line that systemd might read differently is refused, without its value",
        arguments: [
            ("export ACCESS=closed", "line 1: systemd ignores a line with export"),
            ("\u{FEFF}ACCESS=closed", "line 1: systemd ignores a setting after a byte order mark"),
            ("\r\nACCESS\u{200B}=closed", "line 2: expected NAME=value, but the name has"),
            ("\u{A0}ACCESS=closed", "U+00A0"), ("\u{410}CCESS=closed", "U+0410"),
            ("ACCESS: closed", "line 1: expected NAME=value"), ("1A=b", "expected NAME=value"),
            ("# see C:\\\nACCESS=closed", "line 2: systemd before version 254 ignores it"),
            ("DATA_DIR=/a\\\nACCESS=closed", "line 1: the value of DATA_DIR has a backslash"),
            ("REDIS_PASSWORD=sec\\ret", "backslash"), ("REDIS_PASSWORD=\"sec\\ret\"", "backslash"),
            ("DATA_DIR='/a\nACCESS=closed'", "line 1: the quotes must enclose"),
            ("DATA_DIR=\"/a\" # data", "the quotes must enclose"), ("A='", "quotes"),
        ])
    func refusals(text: String, cause: String) {
        let error = #expect(throws: SettingError.self) { try read(text) }
        #expect(error?.description.contains(cause) == true, "\(error as Any)")
        #expect(error?.description.contains("sec") == false)
    }

    @Test(
        "a likely mistake gets one warning",
        arguments: [
            ("access=closed", "did you mean ACCESS?"), ("LOG_LEVL=info", "did you mean LOG_LEVEL?"),
            ("ACCESS=closed\nACCESS=open", "line 2: it overrides an earlier ACCESS"),
            ("DATA_DIR=/a # data", "includes the #"), ("DATA_DIR=$HOME/a", "does not expand"),
        ])
    func warnings(text: String, cause: String) throws {
        let warnings = try read(text).warnings
        #expect(warnings.count == 1 && warnings[0].contains(cause), "\(warnings)")
    }

    @Test("a well-formed file gets no warning")
    func plain() throws {
        let file = try read(
            """
            \u{FEFF}# Ours
            #PEERS=1=a:1,\\
            #  2=b:1
            PEERS=[{"id": 1, "address": "a:1"}]
              ACCESS = closed\r
            REDIS_PASSWORD='a #b $c \\d'
            BACKUP_KEEP="--keep-within 30d"
            DATA_DIR=/srv/zoë#1
            """)
        #expect(file.warnings == [])
        #expect(
            file.variables == [
                "PEERS": #"[{"id": 1, "address": "a:1"}]"#, "ACCESS": "closed",
                "REDIS_PASSWORD": "a #b $c \\d", "BACKUP_KEEP": "--keep-within 30d",
                "DATA_DIR": "/srv/zoë#1",
            ])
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
