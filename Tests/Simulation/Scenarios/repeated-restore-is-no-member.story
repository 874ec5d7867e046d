0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 operator backs-up node1 as monday
2.500 operator restores monday on node1 node2 node3 for 100ms
      node1 is down
      node2 is down
      node3 is down
      node1 starts, boot 2
      node2 starts, boot 2
      node3 starts, boot 2
      committed to 14
      node1 campaigns in term 4
      node1 leads in term 4
      committed to 25
5.000 crash node3
      node3 is down
5.000 client0 at node1
5.100 client0 write r0 A
      committed to 26
      client0 writes r0: done
      committed to 27
6.000 crash node1
      node1 is down
6.000 operator restores monday on node2 for 100ms
      node2 is down
6.000 restart node3
      node3 starts, boot 3
6.000 candidates all
      node2 starts, boot 2
10.000 restart node1
       node1 starts, boot 3
10.000 candidates node1
       node1 campaigns in term 5
       node1 leads in term 5
       committed to 33
14.000 client1 at node3
14.100 client1 read r0
       client1 reads r0: A
       the faults stop for node1 node3
       node2 is down
       committed to 37
       held
