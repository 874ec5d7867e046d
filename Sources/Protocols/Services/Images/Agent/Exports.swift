@_exported import ParleyCore
