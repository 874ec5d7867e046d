@_exported import ParleyNodeBase
