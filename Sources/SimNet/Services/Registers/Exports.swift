@_exported import SimKit
