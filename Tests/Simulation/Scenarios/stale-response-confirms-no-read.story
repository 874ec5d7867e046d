0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node1
2.000 client1 at node2
2.100 client0 write r0 A
      committed to 14
      client0 writes r0: done
2.200 client0 read r0
      client0 reads r0: A
2.300 client0 read r0
      client0 reads r0: A
2.400 client0 read r0
      client0 reads r0: A
2.500 duplicate heartbeatResponse node2->node1 after 5s for 3s
5.500 candidates all
5.500 transfer to node2
      node2 campaigns in term 3
      node1 leads no more
      node2 leads in term 3
      committed to 18
6.000 transfer to node1
      node1 campaigns in term 4
      node2 leads no more
      node1 leads in term 4
      committed to 22
7.400 candidates node2
7.400 drop any node1->any for 4s
7.400 drop any any->node1 for 4s
      node2 campaigns in term 5
      node2 leads in term 5
      committed to 25
      node1 leads no more
9.500 client1 write r0 B
      committed to 26
      client1 writes r0: done
9.800 client0 read r0
       client0 reads r0: B
       committed to 28
       the faults stop for node1 node2 node3
       committed to 32
       held
