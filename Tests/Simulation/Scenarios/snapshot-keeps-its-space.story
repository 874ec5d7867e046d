      node1 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
      the faults stop for node1
       committed to 82
       held
