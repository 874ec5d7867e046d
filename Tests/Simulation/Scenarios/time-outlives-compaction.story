0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
9.000 client0 at node2
9.100 client0 write r0 one
      committed to 14
      client0 writes r0: done
10.000 candidates node2
10.000 crash node1
       node1 is down
       node2 campaigns in term 3
       node2 leads in term 3
       committed to 17
15.000 client0 write r0 two
       committed to 18
       client0 writes r0: done
       the faults stop for node1 node2 node3
       node1 starts, boot 2
       committed to 22
       held
