0.000 candidates node1
      node1 starts, boot 1
      node3 starts, boot 1
      node2 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
2.000 client0 at node1
2.000 client1 at node3
2.250 cut node1->node2 for 17s
9.000 client0 write r0 A
      client0 writes r0: done
       the faults stop for node1 node2 node3
       node2 campaigns in term 3
       node1 leads no more
       committed to 17
       node2 leads in term 3
       node1 is down
       node1 starts, boot 1
       node1 is down
       node1 starts, boot 2
       committed to 21
       held
