0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
2.000 client0 at node1
2.000 client1 at node3
2.000 client2 at node1
2.100 client0 write r0 A
      client0 writes r0: done
2.210 delay matched node2->node1 by 60ms for 100ms
2.270 client2 remove node3 accepting-loss
      client2 writes node3: done
2.450 client1 read r0
      client1 reads r0: A
2.550 partition node3 | rest for 1s
2.650 client0 write r0 B
2.700 client1 read r0
      client1 reads r0: A
      client0 writes r0: done
      node3 is down
      node3 starts, boot 1
      node3 is down
      node3 starts, boot 2
       the faults stop for node1 node2
       node3 is down
       committed to 88
       held
