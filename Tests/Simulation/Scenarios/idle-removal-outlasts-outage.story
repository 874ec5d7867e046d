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
2.100 client0 say lobby hello
      committed to 15
      client0 joins lobby after number 0
      committed to 16
      client0 says lobby s0-1: done, number 1
      client0 hears lobby: hello, number 1
4.500 partition node2 | rest for 2.5s
      committed to 19
      client0 joins lobby after number 1
      committed to 20
9.800 client0 say lobby again
      committed to 21
      client0 says lobby s0-2: done, number 2
      client0 hears lobby: again, number 2
       the faults stop for node1 node2 node3
       committed to 27
       held
