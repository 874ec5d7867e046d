@_exported import ParleyWeb
