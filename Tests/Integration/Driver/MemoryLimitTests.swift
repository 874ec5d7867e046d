import Testing

@testable import LiveServer

@Suite("The memory limit of a container")
struct MemoryLimitTests {
    @Test("cgroup v2: the lowest limit of the process's group and those above it counts")
    func version2() {
        var files = [
            "/proc/self/cgroup": "0::/system.slice/parley.service\n",
            "/proc/self/mountinfo":
                "26 22 0:23 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw\n",
            "/sys/fs/cgroup/system.slice/parley.service/memory.max": "max\n",
        ]
        #expect(ControlGroups.memoryLimit { files[$0] } == nil)
        files["/sys/fs/cgroup/system.slice/parley.service/memory.max"] = "1073741824\n"
        files["/sys/fs/cgroup/system.slice/memory.max"] = "536870912\n"
        #expect(ControlGroups.memoryLimit { files[$0] } == 512 << 20)
        files["/sys/fs/cgroup/system.slice/parley.service/memory.high"] = "268435456\n"
        #expect(ControlGroups.memoryLimit { files[$0] } == 256 << 20)
    }

    @Test("cgroup v1: a huge number means that there is no limit")
    func version1() {
        var files = [
            "/proc/self/cgroup": "5:memory:/docker/7a\n0::/\n",
            "/proc/self/mountinfo":
                "31 30 0:27 /docker/7a /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
        ]
        #expect(ControlGroups.memoryLimit { files[$0] } == nil)
        files["/sys/fs/cgroup/memory/memory.limit_in_bytes"] = "536870912\n"
        #expect(ControlGroups.memoryLimit { files[$0] } == 512 << 20)
    }

    @Test(
        "STATE_LIMIT follows the limit, and an explicit one wins, with a warning if it cannot fit")
    func stateLimit() throws {
        var settings = try NodeSettings(arguments: [], environment: [:])
        for (limit, expected) in [(nil, 512), (64, 16), (512, 128), (1_024, 298), (8_192, 512)] {
            settings.setStateLimit(nil, memoryLimit: limit.map { $0 << 20 })
            #expect(settings.limits.stateBytes == expected << 20 && settings.memoryWarning == nil)
            #expect(settings.stateLimitNote?.contains("to \(expected)M,") ?? (expected == 512))
        }
        settings.setStateLimit(256 << 20, memoryLimit: 512 << 20)
        #expect(settings.limits.stateBytes == 256 << 20 && settings.memoryWarning == nil)
        settings.setStateLimit(1 << 30, memoryLimit: 512 << 20)
        #expect(settings.limits.stateBytes == 1 << 30)
        #expect(settings.memoryWarning?.contains("1024M") == true)
    }
}
