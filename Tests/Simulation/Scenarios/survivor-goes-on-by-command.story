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
3.000 crash node1 node2 node3 power
      node1 is down
      node2 is down
      node3 is down
3.000 candidates node2
3.100 operator backs-up node1 as survivor
3.200 operator restores survivor on node1 founders node1 for 100ms
      node1 starts, boot 2
8.000 operator continues on node1
      committed to 15
      node1 campaigns in term 4
      node1 leads in term 4
      committed to 20
10.000 client0 at node1
10.100 client0 read r0
       client0 reads r0: A
10.200 client0 write r0 B
       committed to 21
       client0 writes r0: done
11.000 restart node2
       node2 starts, boot 2
11.000 restart node3
       node3 starts, boot 2
       node2 campaigns in term 3
       node2 leads in term 3
16.000 client0 at node1
16.000 client1 at node2
16.100 client0 write r0 C
16.100 client1 read r0
       client0 writes r0: failed
       client1 reads r0: A
       the faults stop for node2 node3
       node1 is down
       committed to 23
       held
