@_exported import SimExplore
@_exported import SimWorld
