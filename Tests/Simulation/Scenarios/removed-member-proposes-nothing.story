0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node3
      client0 loses its connection
2.000 client1 at node1
2.100 client0 join lobby
      committed to 15
      client0 joins lobby after number 0
3.000 duplicate forward node3->node1 after 3.5s next 1
3.000 client0 say lobby one
      committed to 16
      client0 says lobby s0-1: done, number 1
      client0 hears lobby: one, number 1
3.100 client0 say lobby two
      committed to 17
      client0 says lobby s0-2: done, number 2
      client0 hears lobby: two, number 2
3.200 client0 say lobby three
      committed to 18
      client0 says lobby s0-3: done, number 3
      client0 hears lobby: three, number 3
5.000 client1 remove node3 accepting-loss
      committed to 19
      client1 writes node3: done
5.050 drop matched node2->node1 for 2s
6.400 damage node3 elsewhere
      committed to 20
      node3 is down
      committed to 21
      client0 loses its connection
      node3 starts, boot 1
      node3 is down
      node3 starts, boot 2
      committed to 22
      client0 loses its connection
      client0 loses its connection
      the faults stop for node1 node2
      node3 is down
      committed to 28
       held
