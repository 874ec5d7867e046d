      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node2 campaigns in term 2
      node2 leads in term 2
      committed to 13
2.100 client0 send POST /cache/other {"data":1}
      committed to 14
      client0 gets cache other: written(version: 14)
2.200 client0 send GET /cache/page%2F1?load=true
      client0 gets cache page/1: missed(version: 14)
2.400 client1 send DELETE /cache?prefix=page/
      committed to 15
      client1 gets cache page/: prefixRemoved
3.000 crash node1 node2 node3 for 1s
      node1 is down
      node2 is down
      node3 is down
      node1 starts, boot 2
      node2 starts, boot 2
      node3 starts, boot 2
      node2 campaigns in term 3
      node2 leads in term 3
      committed to 22
7.000 client0 send POST /cache/page%2F1?miss_version=$version {"data":"stale"}
      committed to 23
      client0 gets cache page/1: outdated
7.500 client0 send GET /cache/page%2F1
      client0 gets cache page/1: absent
      the faults stop for node1 node2 node3
       held
