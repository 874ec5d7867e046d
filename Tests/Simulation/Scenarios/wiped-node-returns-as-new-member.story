0.000 candidates node1
      node2 starts, boot 1
      node1 starts, boot 1
      node3 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
2.000 client0 at node2
2.100 client0 write r0 A
      client0 writes r0: done
      node3 campaigns in term 3
      node1 leads no more
3.000 wipe node3 for 500ms
      node3 is down
      node1 campaigns in term 4
      committed to 16
      node1 leads in term 4
      node3 starts, boot 1
      node3 is down
      node3 starts, boot 2
      node3 is down
      node3 starts, boot 1
      node3 is down
      node3 starts, boot 2
      node2 is down
      node2 starts, boot 1
      node2 is down
       node2 starts, boot 2
       node3 campaigns in term 5
       node1 leads no more
       node1 campaigns in term 6
       committed to 50
       node1 leads in term 6
14.000 crash node1
       node1 is down
14.000 candidates node2
       node2 campaigns in term 7
       committed to 52
       node2 leads in term 7
16.500 client0 write r0 B
       client0 writes r0: done
       the faults stop for node1 node2.2 node3.3
       node1 starts, boot 2
       committed to 61
       held
