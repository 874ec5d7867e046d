// Compares what the nodes say about their image disks with what those disks have done.
extension World {
    /// Call it before the node gets the result.
    mutating func recordDiskHealth(_ step: ImageFileStep, _ result: ImageFileResult, _ host: Int) {
        if case .write = step, result == .failed { hosts[host].images.hasFailed = true }
        if case .testWrite = step, result == .done { hosts[host].images.hasFailed = false }
    }

    /// A disk that has refused a write has a finding until it has taken a new file.
    mutating func checkDiskIsReported(_ host: Int) {
        guard hosts[host].images.hasFailed, probe == nil, environment.hosts[host].status == .up,
            nodes[host].base.halted == nil, nodes[host].imageDiskReport.trouble == nil
        else { return }
        failImages("the image disk of \(hosts[host].id) refuses writes, and that is not reported")
    }

    /// The findings that must end by themselves once the disks of these members work again.
    func imageDiskFindings(on members: [Int]) -> [String] {
        members.compactMap { host in
            let report = nodes[host].imageDiskReport
            let remains =
                report.trouble != nil || report.areUploadsFailing && members.count == hosts.count
            return remains ? "\(hosts[host].id) reports trouble with image disks" : nil
        }
    }
}
