0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 operator backs-up node1 as monday
2.000 client0 at node1
2.100 client0 write r0 A
      committed to 14
      client0 writes r0: done
3.000 crash node1 node2 for 8s
      node1 is down
      node2 is down
3.000 operator restores monday on node3 founders node3 for 100ms
      node3 is down
      node3 starts, boot 2
9.000 client1 at node3
9.100 client1 write r0 B
      client1 writes r0: failed
       node1 starts, boot 2
       node2 starts, boot 2
       node1 campaigns in term 3
       node1 leads in term 3
       committed to 20
14.000 client0 at node1
14.100 client0 read r0
       client0 reads r0: A
14.200 client1 read r0
       client1 reads r0: failed
       the faults stop for node1 node2
       node3 is down
       committed to 24
       held
