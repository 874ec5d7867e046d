@_exported import ParleyRaft
@_exported import SimEngine
