// Preloaded into each node by bench_lockstep.py, which sets the time and controls callgrind through a
// shared file. A node reads the clock whenever it wakes up, so that is when it obeys.
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <valgrind/callgrind.h>

static const volatile struct {
    // Since 1970, for all clocks. So a monotonic deadline never expires in the kernel.
    int64_t nanoseconds;
    // Counting begins when this becomes odd. The counts are written when it becomes even.
    int64_t phase;
} *control;

int clock_gettime(clockid_t clock, struct timespec *time) {
    static _Atomic int64_t current_phase;
    if (!control) {
        int file = open(getenv("LOCKSTEP_FILE"), O_RDONLY);
        control = mmap(NULL, sizeof *control, PROT_READ, MAP_SHARED, file, 0);
    }
    int64_t phase = control->phase, now = control->nanoseconds;
    if (atomic_exchange(&current_phase, phase) != phase) {
        if (phase % 2) {
            CALLGRIND_START_INSTRUMENTATION;
            CALLGRIND_ZERO_STATS;
        } else {
            CALLGRIND_DUMP_STATS;
        }
    }
    *time = (struct timespec){now / 1000000000, now % 1000000000};
    return 0;
}
