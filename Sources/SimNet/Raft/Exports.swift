@_exported import SimCore
