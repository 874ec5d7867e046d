0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node1
      client0 loses its connection
2.000 client1 at node2
      client1 loses its connection
2.100 client0 join lobby
      committed to 15
      client0 joins lobby after number 0
2.900 delay forward node2->node1 by 300ms for 200ms
3.000 client1 join lobby
3.100 reset client1
      client1 loses its connection
      committed to 17
      client1 joins lobby after number 0
      committed to 19
       the faults stop for node1 node2 node3
        committed to 40
        held
