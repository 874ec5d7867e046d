/// The image files on one host, and the pending operations on them.
struct ImageFiles: Sendable {
    /// The contents, by image ID.
    var files = OrderedMap<TextKey, [UInt8]>()
    /// The pending operations. The first one is in progress.
    var operations: [(number: UInt64, step: ImageFileStep)] = []
    /// The disk is full until this time.
    var fullUntil: Int64 = 0
    /// The images on disks that this host has lost.
    var lost: Set<String> = []
    /// The images with a damaged byte.
    var corrupted: Set<String> = []

    /// Damages a byte of a random file; false if there is none.
    mutating func rot(from prng: inout Prng) -> Bool {
        let keys = files.filter { !$0.value.isEmpty }.map(\.key)
        guard !keys.isEmpty else { return false }
        let key = keys[prng.int(in: 0..<keys.count)]
        corrupted.insert(key.text)
        files.update(key) { $0[prng.int(in: 0..<$0.count)] ^= 0x10 }
        return true
    }

    /// Performs an operation as a live node does.
    mutating func perform(_ step: ImageFileStep, at now: Int64 = 0) -> ImageFileResult {
        switch step {
        case .write where now < fullUntil: return .failed
        case .write(let id, let offset, let bytes):
            var file = files[TextKey(id)] ?? []
            let end = Int(offset) + bytes.count
            if file.count < end { file += [UInt8](repeating: 0, count: end - file.count) }
            file.replaceSubrange(Int(offset)..<end, with: bytes)
            files[TextKey(id)] = file
            return .done
        case .read(let id, let offset, let count):
            guard let file = files[TextKey(id)], Int(offset) + Int(count) <= file.count else {
                return .failed
            }
            let bytes = Array(file[Int(offset)..<Int(offset) + Int(count)])
            return .bytes(bytes, hash: imageHash(of: bytes))
        case .assignName: return .done
        case .remove(let id):
            files.removeValue(forKey: TextKey(id))
            return .done
        case .list: return .names(files.map(\.key.text), unnamed: files.map(\.key.text))
        }
    }
}

extension World {
    /// A node requests an operation on the file of an image.
    mutating func submitImageOperation(_ step: ImageFileStep, _ number: UInt64, _ host: Int) {
        hosts[host].images.operations.append((number, step))
        if hosts[host].images.operations.count == 1 { beginImageOperation(host) }
    }

    private mutating func beginImageOperation(_ host: Int) {
        guard !hosts[host].images.operations.isEmpty else { return }
        let isSlow = host == 0 && phase == .chaos
        let delay = environment.diskDelay(host) * (isSlow ? options.imageDiskFactor : 1)
        push(.imageFile, at: now + delay, host: host, epoch: environment.hosts[host].processEpoch)
    }

    /// Completes the operation in progress.
    mutating func onImageFile(_ host: Int) {
        guard !hosts[host].images.operations.isEmpty else { return }
        let (number, step) = hosts[host].images.operations.removeFirst()
        let result = hosts[host].images.perform(step, at: now)
        if result == .failed, now < hosts[host].images.fullUntil { statistics.count(.diskFull) }
        beginImageOperation(host)
        self.step(host, .imageFile(number, result))
    }

    /// The node crashed. The operation in progress took effect partly or not at all.
    mutating func loseImageOperations(_ host: Int) {
        if case .write(let id, let offset, let bytes)? = hosts[host].images.operations.first?.step {
            let count = environment.hosts[host].faultStream.int(in: 0..<bytes.count + 1)
            let part = Array(bytes.prefix(count))
            _ = hosts[host].images.perform(.write(id: id, offset: offset, part), at: now)
        }
        hosts[host].images.operations.removeAll()
    }

    /// Checks that a majority of the members has all bytes of an image that was just reported to a
    /// client as complete.
    ///
    /// Copies that a fault has since damaged or destroyed still count. During a membership change,
    /// the smallest membership that any node knows applies.
    mutating func checkCompleteImage(_ client: ImageClient) {
        guard let image = client.completedImages.last, !checkers.isMuted(ImageChecker.name) else {
            return
        }
        let holders = hosts.filter { $0.hasHad(image) }
        let members = hosts.indices.filter { environment.hosts[$0].status == .up }
            .map { nodes[$0].members.count }.filter { $0 > 0 }
        guard holders.count <= (members.min() ?? hosts.count) / 2 else { return }
        fail(
            ImageChecker.name,
            "image \(image.id) of \(image.content.count) bytes is reported complete, but is only on "
                + "\(holders.map(\.id))")
    }

    /// At the end, every complete image still exists, and each node that is listed as having it has
    /// all of its bytes.
    ///
    /// Without a core, for example when an operator has removed all of its members, the images are
    /// on other nodes.
    func checkImages(on core: [Int]) throws(Violation) {
        for case .images(let client) in clients where !core.isEmpty {
            for image in client.completedImages {
                let others = core.filter { !hosts[$0].hasHad(image) }
                try ImageChecker.require(
                    others.count < core.count,
                    "image \(image.id) was complete, but no node has it any more")
                for host in others {
                    try ImageChecker.require(
                        nodes[host].state.images.missing(at: hosts[host].id).contains(image.id),
                        "\(hosts[host].id) is listed as having image \(image.id), but its bytes differ"
                    )
                }
            }
        }
    }
}

extension Host {
    fileprivate func hasHad(_ image: ImageClient.CompletedImage) -> Bool {
        images.files[TextKey(image.id)] == image.content || hasLost(image.id)
    }

    /// True if a fault may have destroyed this host's copy of the image.
    func hasLost(_ id: String) -> Bool {
        isWiped || images.corrupted.contains(id) || images.lost.contains(id)
    }
}
