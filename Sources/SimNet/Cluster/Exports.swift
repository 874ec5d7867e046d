@_exported import Protocols
@_exported import SimChecks
@_exported import SimServices
