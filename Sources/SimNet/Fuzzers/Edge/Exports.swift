@_exported import ParleyEdge
@_exported import SimCore
