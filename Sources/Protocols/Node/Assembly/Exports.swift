@_exported import ParleyCache
@_exported import ParleyChatAgent
@_exported import ParleyImageAgent
@_exported import ParleyLocks
@_exported import ParleyLog
@_exported import ParleyQueueAgent
