@_exported import ParleyNode
@_exported import ParleyWeb
