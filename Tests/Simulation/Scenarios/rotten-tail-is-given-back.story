0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node1
2.100 client0 write r0 before
      committed to 14
      client0 writes r0: done
3.000 crash node3
      node3 is down
      committed to 15
4.000 rot tail node2
4.000 client0 write r0 A
      committed to 16
      client0 writes r0: done
4.100 crash node1 node2
      node1 is down
      node2 is down
4.200 candidates all
5.000 restart node2
      node2 starts, boot 2
5.000 restart node3
      node3 starts, boot 2
      node3 campaigns in term 3
9.000 restart node1
      node1 starts, boot 2
       node2 campaigns in term 4
       node1 campaigns in term 5
       node1 leads in term 5
       committed to 24
14.000 client1 at node3
14.000 client1 read r0
       client1 reads r0: A
       the faults stop for node1 node2 node3
       committed to 28
       held
