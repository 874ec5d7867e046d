      node2 starts, boot 1
      node1 starts, boot 1
      node3 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
      node3 campaigns in term 3
      node1 leads no more
      committed to 12
      node3 leads in term 3
      node2 is down
      the faults stop for node1 node3
      committed to 16
      held
