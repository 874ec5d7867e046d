0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 14
2.000 client0 at node1
      client0 loses its connection
2.000 client0 say lobby one
      committed to 17
      client0 joins lobby after number 0
      committed to 18
      client0 says lobby s0-1: done, number 1
      client0 hears lobby: one, number 1
6.000 client0 say lobby yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy
      committed to 19
      client0 says lobby s0-2: done, number 2
      client0 hears lobby: yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy, number 2
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
6.150 fill disk node3 for 2s
7.000 damage node3 truncate
       the faults stop for node1 node2 node3
       committed to 24
       held
