@_exported import Protocols
@_exported import SimAccess
@_exported import SimClients
@_exported import SimModels
@_exported import SimServices
