0.000 candidates node2
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      node2 campaigns in term 2
      committed to 1
      node2 leads in term 2
5.000 crash node1 node2 node3 for 1ms
      node1 is down
      node2 is down
      node3 is down
      node1 starts, boot 2
      node2 starts, boot 2
      node3 starts, boot 2
      node2 campaigns in term 3
      committed to 21
      node2 leads in term 3
7.000 partition node1 | rest noticed for 10s
7.000 unreachable node2 for 10s
7.000 unreachable node3 for 10s
       the faults stop for node1 node2 node3
       committed to 65
       held
