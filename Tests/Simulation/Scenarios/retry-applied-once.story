0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node2
2.000 client1 at node3
2.100 duplicate forward node2->node1 after 2s next 1
2.100 client0 write r0 A
      committed to 14
      client0 writes r0: done
3.000 client1 write r0 B
      committed to 15
      client1 writes r0: done
      committed to 16
6.000 client1 read r0
      client1 reads r0: B
       the faults stop for node1 node2 node3
       committed to 20
       held
