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
2.500 operator backs-up node1 as tuesday
3.000 operator restores tuesday on node1 node2 for 100ms
      node1 is down
      node2 is down
3.000 operator restores monday on node3 for 100ms
      node3 is down
      node1 starts, boot 2
      node2 starts, boot 2
      node3 starts, boot 2
6.000 operator empties node3 for 100ms
      node3 is down
      node3 starts, boot 1
9.000 operator restores tuesday on node3 for 100ms
      node3 is down
      node3 starts, boot 2
      committed to 15
      node1 campaigns in term 4
      node1 leads in term 4
       committed to 26
12.000 client0 at node3
12.100 client0 read r0
       client0 reads r0: A
       the faults stop for node1 node2 node3
       committed to 28
       held
