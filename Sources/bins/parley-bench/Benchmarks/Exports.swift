@_exported import Console
@_exported import LiveNet
