0.000 candidates node1
      node3 starts, boot 1
      node1 starts, boot 1
      node2 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
3.000 damage node1 everywhere
4.000 damage node1 everywhere
5.000 damage node1 everywhere
6.000 damage node1 everywhere
       the faults stop for node1 node2 node3
       committed to 413
       held
