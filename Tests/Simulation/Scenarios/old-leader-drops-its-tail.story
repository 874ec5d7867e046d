0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node1
2.000 client1 at node1
2.000 client2 at node1
3.000 candidates node2
3.000 one-way to node1 noticed for 2.5s
3.010 client0 write r0 A
3.020 client1 write r0 B
3.030 client2 write r0 C
      node2 campaigns in term 3
      node2 leads in term 3
      committed to 16
      node1 leads no more
      committed to 20
      client0 writes r0: done
      client2 writes r0: done
      client1 writes r0: done
      committed to 22
      the faults stop for node1 node2 node3
      committed to 28
      held
