@_exported import ParleyKernel
