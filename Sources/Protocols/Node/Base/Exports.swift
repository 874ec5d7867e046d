// Names services: the base depends on the modules of these three, and on no other service.

@_exported import ParleyChat
@_exported import ParleyImages
@_exported import ParleyRegisters
@_exported import ParleyStorage
