      node4 starts, boot 1
      node3 starts, boot 1
      node1 starts, boot 1
      node5 starts, boot 1
      node2 starts, boot 1
0.362 partition node1 node2 node3 | rest for 383ms
      node2 campaigns in term 2
0.687 unreachable node4 for 183ms
      node1 campaigns in term 3
      node2 campaigns in term 3
0.865 unreachable node1 for 322ms
      committed to 1
      node1 leads in term 3
      the faults stop for node1 node2 node3 node4 node5
      committed to 108
      held
