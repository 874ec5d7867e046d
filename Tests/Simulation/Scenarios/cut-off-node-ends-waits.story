0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node1
2.000 client1 at node3
2.000 client2 at node3
2.000 client3 at node3
2.100 client0 send POST /lock/door?ttl=15
2.100 client2 send POST /queue/jobs {"n":1}
      committed to 15
      client0 gets lock door: granted(fence: 14, lease: 14.998128779s)
      client2 gets queue jobs: sent(1, isRepeated: false)
2.500 client1 send POST /lock/door?wait=15
2.500 client2 send GET /queue/jobs/messages/$id?wait=15
2.500 client3 send GET /lock/gate?index=2542400525830158&wait=15
      committed to 17
3.000 partition node3 | rest
      committed to 19
9.000 heal
       committed to 23
       the faults stop for node1 node2 node3
       held
