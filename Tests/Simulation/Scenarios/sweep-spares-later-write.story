      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node2 campaigns in term 2
      node2 leads in term 2
      committed to 13
2.100 client0 send POST /cache/page1 {"data":1}
      committed to 14
      client0 gets cache page1: written(version: 14)
2.200 client0 send POST /cache/page2?evictable=true {"data":2}
      committed to 15
      client0 gets cache page2: written(version: 15)
2.300 client0 send POST /cache/page3 {"data":3}
      committed to 16
      client0 gets cache page3: written(version: 16)
2.400 client0 send DELETE /cache?prefix=page
2.400 client0 send POST /cache/page3 {"data":4}
      committed to 17
      client0 gets cache page: prefixRemoved
      committed to 19
      client0 gets cache page3: written(version: 19)
      committed to 21
3.000 client0 send POST /cache {"keys":["page1","page2","page3"]}
      client0 gets cache page1: values([nil, nil, (bytes: "4", version: 19, options: 0)], at: 2.187112726s)
      the faults stop for node1 node2 node3
      held
