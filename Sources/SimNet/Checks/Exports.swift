@_exported import SimCache
@_exported import SimChat
@_exported import SimImages
@_exported import SimLocks
@_exported import SimQueues
@_exported import SimRegisters
