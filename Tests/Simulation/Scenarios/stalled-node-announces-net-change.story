0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
1.200 client0 at node3
      client0 loses its connection
1.200 client0 join lobby
1.200 client1 at node1
      client1 loses its connection
1.200 client1 join lobby
1.200 client2 at node1
      client2 loses its connection
1.200 client2 join lobby
1.200 client3 at node1
      client3 loses its connection
1.200 client3 join lobby
      client2 joins lobby from number 1 on
      client1 joins lobby after number 0
      client3 joins lobby after number 0
      client0 joins lobby after number 0
2.500 partition node3 | rest for 3s
2.500 damage node3 delete
4.000 client1 leave lobby
7.500 partition node3 | rest for 3s
7.500 damage node3 delete
9.000 client2 leave lobby
12.500 partition node3 | rest for 3s
12.500 damage node3 delete
14.000 client3 leave lobby
       the faults stop for node1 node2 node3
       committed to 182
       held
