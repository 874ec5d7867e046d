// Byte mode: peers and clients use the real codecs, and streams are split at arbitrary points. The
// clients are in `ClientNetwork`.
// Changes the paths of `environment.network`, their streams, `segments`, `statistics` and
// `recorder`. Schedules events, steps the receiver, and may fail the run.
extension World {
    /// Appends a message to the stream to a peer.
    mutating func sendBytes(_ message: PeerMessage, _ from: Int, _ to: Int) {
        let content = message.encoded()
        var frame = ByteWriter(capacity: content.count + 4)
        frame.write(fixed32: UInt32(content.count))
        frame.bytes.append(contentsOf: content)
        var copies = 1
        let path = environment.network.path(from, to)
        if !environment.network.paths[path].isQuiet {
            let bits = environment.pathStreams[path].next()
            if bits & 0xFFFF < options.lossChance {
                statistics.count(.messageLost)
                copies = 0
            } else if bits >> 16 & 0xFFFF < options.duplicateChance {
                statistics.count(.messageDuplicated)
                copies = 2
            }
        }
        recorder?.stream(message, from, to, copies: copies, at: environment.now)
        guard copies > 0 else {
            if message.isSentOncePerLink { closeAfterLoss(from, to) }
            return
        }
        let isFlushScheduled = environment.network.paths[path].isFlushScheduled
        environment.network.update(from, to) { path in
            for _ in 0..<copies { path.outgoing.append(contentsOf: frame.bytes) }
            path.isFlushScheduled = true
            path.hasOncePerLinkMessage = path.hasOncePerLinkMessage || message.isSentOncePerLink
        }
        guard !isFlushScheduled else { return }
        push(
            .peerFlush, after: environment.draw(link: from, to, .zero, .microseconds(100)),
            host: from,
            other: to, epoch: environment.network.between(from, to).epoch)
    }

    /// Sends the buffered bytes of a stream, in random segments.
    mutating func flushPeer(_ from: Int, _ to: Int, _ epoch: UInt32) {
        guard environment.network.between(from, to).epoch == epoch else { return }
        var bytes: [UInt8] = []
        var hasOncePerLinkMessage = false
        environment.network.update(from, to) { path in
            swap(&bytes, &path.outgoing)
            hasOncePerLinkMessage = path.hasOncePerLinkMessage
            path.hasOncePerLinkMessage = false
            path.isFlushScheduled = false
        }
        let path = environment.network.path(from, to)
        recorder?.flush(from, to, isCut: environment.network.paths[path].isCut, at: environment.now)
        for segment in bytes.segments(&environment.pathStreams[path], &environment.statistics) {
            guard
                let time = environment.sendBytes(from, to)
            else {
                if hasOncePerLinkMessage { closeAfterLoss(from, to) }
                return
            }
            push(
                .peerBytes, at: time, host: to, other: from, payload: segments.put(segment),
                epoch: epoch)
        }
    }

    /// Receives a segment of a peer's stream, and delivers every complete frame as a message.
    mutating func receive(_ bytes: [UInt8], from sender: Int, at host: Int) {
        environment.network.update(sender, host) { $0.incoming.append(contentsOf: bytes) }
        let processEpoch = environment.hosts[host].processEpoch
        while verdict == nil, environment.hosts[host].processEpoch == processEpoch {
            let frame = environment.network.update(sender, host) {
                World.nextFrame(in: &$0.incoming)
            }
            guard let content = frame else { return }
            do throws(DecodeError) {
                let message = try PeerMessage(decoding: content)
                recorder?.frame(sender, host, at: environment.now)
                step(host, .peer(simNodes[sender].id, message))
                forge(sender, host)
            } catch {
                fail("codec", "cannot decode a message from \(simNodes[sender].id): \(error)")
            }
        }
    }

    /// Removes the first frame from a stream and returns its payload; nil if it is incomplete.
    private static func nextFrame(in stream: inout [UInt8]) -> [UInt8]? {
        guard stream.count >= 4 else { return nil }
        let length = (0..<4).reduce(0) { $0 | Int(stream[$1]) << (8 * $1) }
        guard stream.count >= 4 + length else { return nil }
        let content = Array(stream[4..<4 + length])
        stream.removeFirst(4 + length)
        return content
    }

}

extension [UInt8] {
    /// Splits the bytes of a stream into segments of random sizes.
    func segments(
        _ prng: inout Prng, _ statistics: inout Statistics
    ) -> [[UInt8]] {
        let bytes = self
        guard bytes.count > 1, prng.chance(1, in: 2) else { return bytes.isEmpty ? [] : [bytes] }
        statistics.count(.segmented)
        var segments: [[UInt8]] = []
        var start = 0
        while start < bytes.count {
            let rest = bytes.count - start
            let maxLength =
                segments.count > 6 ? rest : prng.chance(1, in: 2) ? Swift.min(rest, 8) : rest
            let count = segments.count > 6 ? rest : prng.int(in: 1..<maxLength + 1)
            segments.append(Array(bytes[start..<start + count]))
            start += count
        }
        return segments
    }
}
