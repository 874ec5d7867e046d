0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node1
2.000 client1 at node3
2.100 client0 write r0 A
      committed to 14
      client0 writes r0: done
2.190 delay readResponse node1->node3 by 200ms next 1
2.200 client1 read r0
2.210 drop append node1->node3 for 500ms
2.300 client0 write r0 B
      client1 reads r0: A
      committed to 15
      client0 writes r0: done
2.500 client1 read r0
      committed to 16
      client1 reads r0: B
      committed to 17
       the faults stop for node1 node2 node3
       committed to 21
       held
