@_exported import ParleyRaft
@_exported import ParleyServiceKit
