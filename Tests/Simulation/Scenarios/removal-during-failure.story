0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node1
2.000 client1 at node1
2.250 cut node1->node2 for 17s
2.270 client1 remove node3
      committed to 14
      client1 writes node3: done
9.000 client0 write r0 A
      committed to 15
      client0 writes r0: done
       committed to 19
       the faults stop for node1 node2 node3
       committed to 22
       node3 is down
       node3 starts, boot 1
       node3 is down
       node3 starts, boot 2
       committed to 23
       held
