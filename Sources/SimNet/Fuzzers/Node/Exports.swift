@_exported import SimEdge
@_exported import SimWorld
