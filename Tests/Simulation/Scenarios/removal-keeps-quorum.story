0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
1.500 crash node2 for 18s
      node2 is down
2.000 client0 at node1
      node3 campaigns in term 3
      node1 leads no more
      node1 campaigns in term 4
      committed to 16
      node1 leads in term 4
9.000 client0 write r0 A
      client0 writes r0: done
       node2 starts, boot 2
       the faults stop for node1 node2 node3
       committed to 27
       held
