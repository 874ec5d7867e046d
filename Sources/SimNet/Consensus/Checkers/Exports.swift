@_exported import ParleyRaft
@_exported import SimCore
