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
2.000 client1 at node1
2.100 client0 say lobby hello
      committed to 15
      client0 joins lobby after number 0
      committed to 16
      client0 says lobby s0-1: done, number 1
      client0 hears lobby: hello, number 1
4.000 client1 write r0 AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA
4.000 client1 write r0 BBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBB
4.000 client1 write r0 CCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCC
4.000 client1 write r0 DDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDDD
      committed to 17
      client1 writes r0: done
      committed to 18
      client1 writes r0: done
      committed to 19
      client1 writes r0: done
      committed to 20
      client1 writes r0: done
5.900 crash node1 node3 for 50ms
      node1 is down
      node3 is down
      node1 starts, boot 2
      node3 starts, boot 2
      client2 loses its connection
      client0 loses its connection
6.410 damage node2 elsewhere
6.450 crash node2
      node2 is down
6.450 crash node1 node3 power for 100ms
      node1 is down
      node3 is down
      node1 starts, boot 3
      node3 starts, boot 3
      client0 loses its connection
      client2 loses its connection
      node1 campaigns in term 3
      node1 leads in term 3
      committed to 25
      client0 joins lobby after number 1
      committed to 26
9.000 client2 at node1
      client2 loses its connection
9.000 client2 join lobby
      committed to 28
      client2 joins lobby from number 1 on
      client2 hears lobby: hello, number 1
       the faults stop for node1 node2 node3
       node2 starts, boot 2
       committed to 42
       held
