@_exported import EdgeCodecs
@_exported import LiveCore
