0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node1
2.000 client1 at node2
2.000 client2 at node2
2.000 client3 at node2
2.100 client1 send GET /registers?prefix=flags.&index=0&wait=600
2.100 client2 send GET /cache/pages.home?index=0&wait=600
2.500 client0 send PUT /registers/flags.dark {"value":"on"}
      committed to 14
      client0 gets register flags.dark: written(version: 1)
      client1 gets register flags.: list([(key: "flags.dark", content: (value: "on", version: 1))])
2.600 client0 send POST /cache/pages.home {"data":1}
      committed to 15
      client0 gets cache pages.home: written(version: 15)
      client2 gets cache pages.home: value((bytes: "1", version: 15, options: 0), at: 1.655195456s)
3.000 client3 send GET /cache/pages.home
      client3 gets cache pages.home: value((bytes: "1", version: 15, options: 0), at: 2.053751794s)
3.100 client3 send GET /cache/pages.home?index=$version&wait=600
3.500 client0 send DELETE /cache?prefix=pages.
      committed to 16
      client0 gets cache pages.: prefixRemoved
      committed to 17
      client3 gets cache pages.home: absent
4.000 client0 send DELETE /registers/flags.dark
      committed to 18
      client0 gets register flags.dark: removed
4.100 client0 send PUT /registers/flags.dark {"value":"off"}
      committed to 19
      client0 gets register flags.dark: written(version: 2)
      the faults stop for node1 node2 node3
      held
