0.000 candidates node1
      node3 starts, boot 1
      node1 starts, boot 1
      node2 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
2.000 partition node3 | rest for 6s
7.000 fill disk node3 for 9s
12.000 crash node3 for 1s
       node3 is down
       node3 starts, boot 2
14.000 crash node1 for 8s
       node1 is down
14.000 candidates all
       node2 campaigns in term 3
       committed to 130
       node2 leads in term 3
       node1 starts, boot 2
       the faults stop for node1 node2 node3
       committed to 177
       held
