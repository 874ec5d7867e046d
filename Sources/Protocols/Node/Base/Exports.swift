@_exported import ParleyChat
@_exported import ParleyImages
@_exported import ParleyRegisters
@_exported import ParleyStorage
