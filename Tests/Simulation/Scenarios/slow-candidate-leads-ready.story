0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
5.000 client0 at node2
6.000 crash node1
      node1 is down
6.000 candidates node2
6.000 delay voteResponse node3->node2 by 2.5s
      node2 campaigns in term 3
8.100 client0 write r0 A
8.100 client0 write r0 B
      client0 writes r0: failed
       node2 leads in term 3
       committed to 15
       client0 writes r0: done
       committed to 17
       the faults stop for node1 node2 node3
       node1 starts, boot 2
       committed to 21
       held
