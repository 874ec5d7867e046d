@_exported import ParleyRaft
