0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 10
2.000 client0 at node1
2.000 client1 at node1
2.250 cut node1->node2 for 17s
2.270 client1 remove node3
      committed to 11
      client1 writes node3: done
9.000 client0 write r0 A
      committed to 12
      client0 writes r0: done
       committed to 14
       the faults stop for node1 node2 node3
       committed to 17
       node3 is down
       node3 starts, boot 1
       node3 is down
       node3 starts, boot 2
       committed to 18
       held
