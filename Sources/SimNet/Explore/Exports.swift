@_exported import SimRaft
