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
2.500 back-up node2 node3
3.000 client0 write r0 B
      committed to 15
      client0 writes r0: done
3.100 client0 write r0 C
      committed to 16
      client0 writes r0: done
3.500 candidates node2
4.000 restore node2 node3 for 2s
      node2 is down
      node3 is down
      node1 leads no more
      node2 starts, boot 2
      node3 starts, boot 2
      node2 campaigns in term 3
      node2 leads in term 3
      violated contradiction: node1 says that node2 lacks the committed entry 15
