0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 candidates all
2.000 client0 at node1
2.100 client0 write r0 before
      committed to 14
      client0 writes r0: done
3.000 fail sync node2 for 1s
3.000 client0 write r0 A
      node2 is down
      committed to 15
      client0 writes r0: done
3.500 client0 write r0 B
      committed to 16
      client0 writes r0: done
4.000 client0 write r0 C
      node2 starts, boot 2
      committed to 17
      client0 writes r0: done
      committed to 18
5.000 client0 write r0 D
      committed to 19
      client0 writes r0: done
6.000 crash node2 power for 500ms
      node2 is down
      node2 starts, boot 3
      committed to 20
8.000 client1 at node2
8.000 client1 read r0
      client1 reads r0: D
       the faults stop for node1 node2 node3
       committed to 24
       held
