      node1 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 7
2.000 client0 write r0 A
      committed to 8
      client0 writes r0: done
2.500 operator backs-up node1 as monday
3.000 operator restores monday on node1 for 100ms
      node1 is down
      node1 starts, boot 2
      committed to 9
      node1 campaigns in term 4
      node1 leads in term 4
      committed to 14
5.000 client0 at node1
5.100 client0 write r0 B
      committed to 15
      client0 writes r0: done
6.000 operator restores monday on node1 for 100ms
      node1 is down
      node1 starts, boot 2
      node1 campaigns in term 4
      node1 leads in term 4
8.000 client0 at node1
8.100 client0 read r0
      client0 reads r0: A
8.200 client0 write r0 C
      client0 writes r0: done
       the faults stop for node1
       committed to 17
       held
