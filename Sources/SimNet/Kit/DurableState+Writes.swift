extension DurableState {
    /// Performs a write, for a disk that is only a value.
    package mutating func apply(_ write: LogWrite) {
        if let hardState = write.hardState { self.hardState = hardState }
        if write.startAfter != nil { entries = [] }
        guard let first = write.entries.first else { return }
        entries.removeAll { $0.index >= first.index }
        entries += write.entries
    }
}
