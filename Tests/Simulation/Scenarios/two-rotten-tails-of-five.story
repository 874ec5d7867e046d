0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node4 starts, boot 1
      node3 starts, boot 1
      node5 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 19
2.000 client0 at node1
2.100 client0 write r0 before
      committed to 20
      client0 writes r0: done
3.000 crash node4 node5
      node4 is down
      node5 is down
      committed to 21
4.000 rot tail node2
4.000 rot tail node3
4.000 client0 write r0 A
      committed to 22
      client0 writes r0: done
4.100 crash node1 node2 node3
      node1 is down
      node2 is down
      node3 is down
4.200 candidates all
5.000 restart node2
      node2 starts, boot 2
5.000 restart node3
      node3 starts, boot 2
5.000 restart node4
      node4 starts, boot 2
5.000 restart node5
      node5 starts, boot 2
      node2 campaigns in term 3
      node3 campaigns in term 4
      node2 campaigns in term 5
      node3 campaigns in term 6
      node2 campaigns in term 7
      node3 campaigns in term 8
      node2 campaigns in term 9
      node3 campaigns in term 10
      node3 campaigns in term 11
      node2 campaigns in term 12
      node3 campaigns in term 13
      node2 campaigns in term 14
      node3 campaigns in term 15
      node2 campaigns in term 16
      node3 campaigns in term 17
      node2 campaigns in term 18
       node3 campaigns in term 19
       node2 campaigns in term 20
       node3 campaigns in term 21
       node2 campaigns in term 22
       node3 campaigns in term 23
       node2 campaigns in term 24
12.000 restart node1
       node1 starts, boot 2
       node3 campaigns in term 25
       node2 campaigns in term 26
       node1 campaigns in term 27
       node1 leads in term 27
       committed to 32
18.000 client1 at node3
18.000 client1 read r0
       client1 reads r0: A
       the faults stop for node1 node2 node3 node4 node5
       committed to 38
       held
