@_exported import ParleyLog
