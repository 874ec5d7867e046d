@_exported import Console
@_exported import SimCodecs
@_exported import SimFuzzers
@_exported import SimNet
