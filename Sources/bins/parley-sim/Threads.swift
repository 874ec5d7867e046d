@preconcurrency import Glibc

/// Runs `body` on `count` threads, including the calling one, and waits for all of them.
func runOnThreads(_ count: Int, _ body: @escaping () -> Void) {
    var threads: [pthread_t] = []
    for _ in 1..<max(1, count) {
        var thread = pthread_t()
        let work = Unmanaged.passRetained(ThreadWork(body))
        let status = pthread_create(
            &thread, nil,
            { context in
                Unmanaged<ThreadWork>.fromOpaque(context!).takeRetainedValue().run()
                return nil
            }, work.toOpaque())
        guard status == 0 else {
            work.release()
            break
        }
        threads.append(thread)
    }
    body()
    for thread in threads { pthread_join(thread, nil) }
}

/// Maps `0..<count` through `body` on up to `jobs` threads, preserving the order.
func parallelMap<Result>(
    _ count: Int, jobs: Int, _ body: @escaping (Int) -> Result
) -> [Result] {
    let lock = Lock()
    var results = [Result?](repeating: nil, count: count)
    var indices = results.indices.makeIterator()
    runOnThreads(min(jobs, count)) {
        while let index = lock.withLock({ indices.next() }) {
            let result = body(index)
            lock.withLock { results[index] = result }
        }
    }
    return results.map { $0! }
}

let coreCount = max(1, Int(sysconf(Int32(_SC_NPROCESSORS_ONLN))))

final class Lock {
    private var mutex = pthread_mutex_t()

    init() { pthread_mutex_init(&mutex, nil) }

    func withLock<Result>(_ body: () -> Result) -> Result {
        pthread_mutex_lock(&mutex)
        defer { pthread_mutex_unlock(&mutex) }
        return body()
    }
}

private final class ThreadWork {
    let run: () -> Void
    init(_ run: @escaping () -> Void) { self.run = run }
}
