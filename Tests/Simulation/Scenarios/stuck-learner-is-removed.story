0.000 candidates node1
      node2 starts, boot 1
      node1 starts, boot 1
      node3 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
1.500 candidates all
1.500 wipe node3 for 100ms
      node3 is down
1.500 drop append any->node3
      node3 starts, boot 1
      node3 is down
      node3 starts, boot 2
      node2 campaigns in term 3
      node1 leads no more
      committed to 22
      node2 leads in term 3
      node1 campaigns in term 4
      node2 leads no more
      committed to 28
      node1 leads in term 4
      node2 campaigns in term 5
      node1 leads no more
      committed to 33
      node2 leads in term 5
      node3 is down
      node3 starts, boot 1
      node3 is down
      node3 starts, boot 2
       node3 is down
       node3 starts, boot 1
       node3 is down
       node3 starts, boot 2
       node1 campaigns in term 6
       node2 leads no more
       committed to 57
       node1 leads in term 6
       node3 is down
       node3 starts, boot 1
       node3 is down
       node3 starts, boot 2
       node3 is down
       node3 starts, boot 1
       node3 is down
       node3 starts, boot 2
       node2 campaigns in term 7
       node1 leads no more
       committed to 74
       node2 leads in term 7
       node1 campaigns in term 8
       node2 leads no more
       committed to 79
       node1 leads in term 8
       the faults stop for node1 node2
       node3 is down
       committed to 88
       held
