0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node1
2.500 client0 write r0 v1
      client0 writes r0: failed
3.000 client0 write r0 v2
      client0 writes r0: failed
3.500 client0 write r0 v3
      client0 writes r0: failed
4.000 client0 write r0 v4
      client0 writes r0: failed
4.500 client0 write r0 v5
      client0 writes r0: failed
      the faults stop for node1 node2 node3
      committed to 16
      held
