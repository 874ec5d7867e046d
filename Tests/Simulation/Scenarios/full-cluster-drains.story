0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
15.000 crash node2 for 1s
       node2 is down
       node2 starts, boot 2
       the faults stop for node1 node2 node3
       committed to 423
       held
