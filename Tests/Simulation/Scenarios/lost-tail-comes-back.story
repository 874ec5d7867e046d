0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node1
2.100 client0 write r0 A
      committed to 14
      client0 writes r0: done
2.500 back-up node3
3.000 client0 write r0 B
      committed to 15
      client0 writes r0: done
3.100 client0 write r0 C
      committed to 16
      client0 writes r0: done
4.000 restore node3 for 100ms
      node3 is down
      node3 starts, boot 2
      committed to 17
6.000 crash node2
      node2 is down
7.000 client0 write r0 D
      committed to 18
      client0 writes r0: done
9.000 restart node2
      node2 starts, boot 2
      committed to 19
       the faults stop for node1 node2 node3
       committed to 21
       held
