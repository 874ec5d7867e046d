0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node1
2.100 client0 write r0 before
      committed to 14
      client0 writes r0: done
3.000 ambush node2 entries effects all torn for 500ms
3.000 client0 write r0 A
      node2 is down
      committed to 15
      client0 writes r0: done
      node2 starts, boot 2
      committed to 16
4.000 crash node1 power for 1s
      node1 is down
      node1 starts, boot 2
      node1 campaigns in term 3
      node1 leads in term 3
      committed to 19
5.700 client0 write r0 B
      committed to 20
      client0 writes r0: done
      committed to 21
6.000 crash node2 power for 500ms
      node2 is down
      committed to 22
      node2 starts, boot 3
      committed to 23
8.000 client1 at node2
8.000 client1 read r0
      client1 reads r0: B
       the faults stop for node1 node2 node3
       committed to 27
       held
