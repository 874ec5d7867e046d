import Glibc
import ParleyLiveHost
import ParleyReplication
import ReplicatedCounter

// Reads one number per line, adds it to the counter, and prints the sum.
do {
    let host = try LiveHost<Replicated<Counter>>(.fromEnvironment())
    while let line = readLine() {
        if let amount = Int(line) {
            do { print(try await host.request(amount)) } catch { print("error: \(error)") }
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
