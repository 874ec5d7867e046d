@_exported import ParleyNodeBase
@_exported import ParleyQueues
