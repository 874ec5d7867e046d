import Glibc
import LiveCodecs
import LiveServer
import Protocols

/// Writes the image files of a restore.
final class RestoredImages {
    /// Nil if the images are only checked.
    private let directory: String?
    private var file: PendingFile?
    private var hasDirectory = false

    /// Refuses a directory that a cluster has used, which may have newer images.
    init(directory: String?) throws(BackupError) {
        self.directory = directory
        guard let directory else { return }
        // Release 1.3.0 has left no mark in the default directory.
        let isInDataDirectory = access("\(directory)/../\(DataFile.identityName)", F_OK) == 0
        guard isInDataDirectory || DirectoryMarks(in: directory).isUsed else { return }
        throw BackupError(
            "\(directory) has been used by a cluster, and may have newer images. Give --images a new "
                + "directory. If that cluster has stopped for good, you can move this one aside first"
        )
    }

    /// Appends a verified piece. An image whose last piece never comes leaves no file.
    func add(to id: String, _ bytes: [UInt8], isLast: Bool) throws {
        guard let path = path(of: id) else { return }
        let file =
            if let file, file.path == path { file } else { try PendingFile(path, mode: 0o640) }
        self.file = isLast ? nil : file
        try BackupFiles.write(bytes, to: file.descriptor, path)
        if isLast { try file.finish() }
    }

    /// Verifies an image in a member's directory, and links or copies it. Returns false if it is
    /// missing or damaged.
    func copy(_ id: String, _ pieces: PieceList, from old: String) throws -> Bool {
        // An empty image has no file.
        guard !pieces.isEmpty else { return true }
        let source = "\(old)/\(ImageName.internalName(of: id))"
        let input = open(source, O_RDONLY | O_CLOEXEC)
        guard input >= 0 else { return false }
        defer { close(input) }
        func piece(_ index: Int) -> [UInt8]? {
            BackupFiles.read(
                Int(pieces[index].length), at: Int(pieces.offset(of: index)), from: input, .medium
            )
            .flatMap { sha256($0) == pieces[index].hash ? $0 : nil }
        }
        guard pieces.indices.allSatisfy({ piece($0) != nil }) else { return false }
        guard let path = path(of: id) else { return true }
        var found = stat()
        var wanted = stat()
        // A link has the permissions of its source.
        if fstat(input, &wanted) == 0, wanted.st_mode & S_IRWXO == 0,
            link(source, path) == 0
                || stat(path, &found) == 0
                    && (found.st_dev, found.st_ino) == (wanted.st_dev, wanted.st_ino)
        {
            return true
        }
        for index in pieces.indices {
            guard let bytes = piece(index) else { return false }
            try add(to: id, bytes, isLast: index == pieces.count - 1)
        }
        return true
    }

    /// Makes the names of the files durable.
    func finish() throws(BackupError) {
        file = nil
        if let directory, hasDirectory { try BackupFiles.syncDirectory(of: directory + "/") }
    }

    /// Creates the directory when the first image needs it.
    private func path(of id: String) -> String? {
        guard let directory else { return nil }
        if !exchange(&hasDirectory, with: true) {
            var prefix = directory.hasPrefix("/") ? "" : "."
            for name in directory.split(separator: "/") {
                prefix += "/\(name)"
                mkdir(prefix, 0o750)
            }
        }
        return "\(directory)/\(ImageName.internalName(of: id))"
    }
}
