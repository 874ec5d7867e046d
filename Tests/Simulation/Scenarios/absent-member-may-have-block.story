      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      node2 campaigns in term 2
      committed to 1
      node2 leads in term 2
8.000 damage node2 delete
8.000 partition node2 | rest noticed for 12s
      node1 campaigns in term 3
      committed to 77
      node1 leads in term 3
      node2 leads no more
       the faults stop for node1 node2 node3
       committed to 266
       held
