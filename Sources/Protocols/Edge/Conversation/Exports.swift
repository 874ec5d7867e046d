@_exported import ParleyNode
@_exported import ParleyWeb
@_exported import ParleyXMLRPC
