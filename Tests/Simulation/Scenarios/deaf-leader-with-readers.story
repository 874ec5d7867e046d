0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
8.000 one-way to node1
8.000 candidates all
8.000 client0 at node1
8.000 client1 at node2
8.100 client0 read r0
       node1 leads no more
       client0 reads r0: unknown
11.200 client0 read r0
       node2 campaigns in term 3
       node2 leads in term 3
       committed to 19
       client0 reads r0: unknown
14.300 client0 read r0
       client0 reads r0: unknown
17.400 client0 read r0
       client0 reads r0: unknown
20.500 client0 read r0
20.500 client1 write r0 A
       committed to 20
       client1 writes r0: done
       client0 reads r0: unknown
23.600 client0 read r0
       client0 reads r0: unknown
29.000 heal
       the faults stop for node1 node2 node3
       committed to 27
       held
