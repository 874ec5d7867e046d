0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node2
      client0 loses its connection
2.100 client0 say lobby m1
      committed to 15
      client0 joins lobby after number 0
      committed to 16
      client0 says lobby s0-1: done, number 1
      client0 hears lobby: m1, number 1
2.200 client0 say lobby m2
      committed to 17
      client0 says lobby s0-2: done, number 2
      client0 hears lobby: m2, number 2
2.300 client0 say lobby m3
      committed to 18
      client0 says lobby s0-3: done, number 3
      client0 hears lobby: m3, number 3
6.000 damage node1 everywhere
6.000 duplicate forward node2->node1 after 1us next 1
6.001 client0 say lobby again
      committed to 19
      client0 says lobby s0-4: done, number 4
      client0 hears lobby: again, number 4
      committed to 24
      the faults stop for node1 node2 node3
       committed to 32
       held
