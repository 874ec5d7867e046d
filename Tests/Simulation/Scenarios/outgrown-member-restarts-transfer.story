0.000 candidates node1
0.000 drop append any->node3 for 4s
0.000 unreachable node3 for 6s
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
      the faults stop for node1 node2 node3
       committed to 379
       held
