// The Swift worker of test_full_cluster.py.

import ParleyClient

func workOnWrites(_ queue: String) async throws {
    let (parley, target) = (Parley(), "\(queue)-next")
    try await Parley().work(queue, concurrency: 9, lease: 9, grace: 0) { job -> String? in
        let text = String(repeating: "x", count: job.data["size"].int!)
        let data = ["text": text]
        switch job.data["write"].string! {
        case "send": try await parley.send(target, data)
        case "send_many": try await parley.sendMany(target, [data, data])
        case "send_group": try await parley.sendMany(target, [data, [:]], group: "a")
        case "set": try await parley.cache.set(target, text)
        case "batch": try await parley.batch([parley.operation("queue.send", target, body: data)])
        case "commit": try await job.commit([parley.operation("queue.send", target, body: data)])
        case "commit_result": try await job.commit([], result: text)
        case "set_and_hang":
            try await parley.cache.set(target, text)
            try await job.progress(1)
            try await Task.sleep(for: .seconds(3600))
        case "lock":
            try await parley.lock(queue, ttl: Double(text.count)) { _ in
                try await Task.sleep(for: .seconds(3600))
            }
        default: return text
        }
        return nil
    }
}
