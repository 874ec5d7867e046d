import LiveLoop
import Protocols

/// Carries the mode that a node without `ACCESS` takes from its cluster to the client loops.
/// Changes `settings.access`, and ends the node if that mode needs a key that is missing.
extension LiveNode {
    /// See `Note.accessChanged`.
    func onAccessChanged(to mode: AccessMode) {
        settings.access = mode
        if let error = settings.missingKeyError { end(.needsOperator("\(error)")) }
        log.info("ACCESS is not set: this node follows its cluster", ["access": "\(mode)"])
        clients.setAccess(mode)
    }
}
