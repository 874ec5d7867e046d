import Glibc
import ParleyLiveHost
import TwoPhaseCommit

// Reads one transaction number per line, and prints its outcome.
do {
    let host = try LiveHost<TwoPhaseCommit>(.fromEnvironment())
    while let line = readLine() {
        if let id = Int(line) {
            do { print(try await host.request(id)) } catch { print("error: \(error)") }
        } else {
            print("error: not a number")
        }
        fflush(nil)
    }
    try await host.wait()
} catch {
    print("error: \(error)")
    exit(1)
}
