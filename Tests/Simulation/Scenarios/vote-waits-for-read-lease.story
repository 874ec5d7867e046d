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
3.000 candidates node3
3.000 cut node1<->node3 for 4s
3.000 clog node3->node2 for 1s
3.000 drop append node1->node2 for 4s
3.500 drop any node1->node2 for 510ms
3.990 stall disk node3 for 150ms
      node3 campaigns in term 3
4.020 client0 read r0
      client0 reads r0: A
4.030 crash node2 for 10ms
      node2 is down
4.030 cut node1<->node2 for 3s
      node2 starts, boot 2
4.200 client1 write r0 B
4.280 client0 read r0
      client0 reads r0: A
      node3 campaigns in term 4
      node3 leads in term 4
      committed to 16
      client1 writes r0: done
      committed to 19
      node1 leads no more
      committed to 22
       the faults stop for node1 node2 node3
       committed to 26
       held
