@_exported import ParleyHost
@_exported import ParleyLog
