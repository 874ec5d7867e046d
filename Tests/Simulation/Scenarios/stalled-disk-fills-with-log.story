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
      the faults stop for node1 node2 node3
      committed to 216
      held
