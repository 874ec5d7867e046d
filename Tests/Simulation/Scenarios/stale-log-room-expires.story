0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      node1 campaigns in term 2
      committed to 1
      node1 leads in term 2
2.000 client0 at node1
9.000 drop append any->node3
9.000 fill disk node3
9.100 client0 write r0 A
      client0 writes r0: done
9.600 crash node3
      node3 is down
9.990 pause node1 for 20ms
9.995 client0 write r0 longlonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglong
       the faults stop for node1 node2
       committed to 41
       held
