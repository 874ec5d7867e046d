@_exported import ParleyEdge
