@_exported import ParleyHost
