@_exported import ParleyEdge
@_exported import SimEngine
