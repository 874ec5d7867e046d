@_exported import EdgeCodecs
