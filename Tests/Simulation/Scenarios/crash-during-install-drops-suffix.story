0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client1 at node1
2.000 client2 at node1
2.000 client3 at node1
2.000 client4 at node1
2.100 partition node1 | rest
2.100 candidates node2
2.110 client1 write r1 X1
2.120 client2 write r1 X2
2.130 client3 write r1 X3
2.140 client4 write r1 X4
      node2 campaigns in term 3
      node2 leads in term 3
      committed to 15
      node1 leads no more
      committed to 16
4.000 client0 at node2
4.100 client0 write r0 AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA
      committed to 17
      client0 writes r0: done
5.000 heal
5.000 drop forward node1->node2 for 500ms
5.000 ambush node1 snapshot after 1 effects said for 1s
      node1 is down
      client4 writes r1: unknown
      client1 writes r1: unknown
      client2 writes r1: unknown
      client3 writes r1: unknown
      node1 starts, boot 2
      committed to 19
       the faults stop for node1 node2 node3
       committed to 29
       held
