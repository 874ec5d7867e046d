0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 operator backs-up node1 as monday
2.000 client0 at node1
2.100 client0 write r0 A
      committed to 14
      client0 writes r0: done
3.000 crash node1 node2 for 8s
      node1 is down
      node2 is down
3.000 operator restores monday on node3 founders node3 for 100ms
      node3 is down
      node3 starts, boot 2
9.000 client1 at node3
9.100 client1 write r0 B
      client1 writes r0: failed
       node1 starts, boot 2
       node2 starts, boot 2
       node1 campaigns in term 3
       node1 leads in term 3
       committed to 15
       violated calendar: values end early: calendar time has advanced by Interval(nanoseconds: 13891000000) from entry 14 to entry 15, and Interval(nanoseconds: 9502465284) have passed
