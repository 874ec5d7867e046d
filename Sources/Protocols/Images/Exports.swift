@_exported import ParleyServiceKit
