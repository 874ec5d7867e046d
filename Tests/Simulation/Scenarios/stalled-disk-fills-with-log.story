0.000 candidates node1
0.000 unreachable node1 for 2s
0.000 unreachable node2 for 2s
0.000 unreachable node3 for 2s
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
2.000 stall disk node1 for 4s
      committed to 351
      violated disk-space: node1 runs out of space: the data needs 79 % of 400000 bytes, of which 368742 are free, 1562 ballast, 0 foreign, 1280 in 1 log-*, 27904 in 1 snapshot-*, 0 in 0 pack-*; the state has 80992 bytes and BlockSizes(resident: 0, evicted: 0, stored: 0)
