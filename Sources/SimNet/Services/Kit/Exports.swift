@_exported import ParleyNode
@_exported import SimRaft
