0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 over http
2.000 client0 at node2
2.100 client0 send POST /queue/jobs {"job":"fast"}
      committed to 14
      client0 gets queue jobs: sent(1, isRepeated: false)
2.300 client0 send POST /queue/jobs/receive
      committed to 15
      client0 gets queue jobs: received([(receipt: (message: 1, delivery: 2), count: 1, body: "{\"job\":\"fast\"}", details: (attempts: 25))])
2.500 client0 send POST /queue/jobs/ack {"receipt":"1-2","result":350}
      committed to 16
      client0 gets queue jobs: acknowledged
2.700 client0 send POST /queue/jobs?keep=60 {"job":"kept"}
      committed to 17
      client0 gets queue jobs: sent(3, isRepeated: false)
2.900 client0 send POST /queue/jobs/receive
      committed to 18
      client0 gets queue jobs: received([(receipt: (message: 3, delivery: 4), count: 1, body: "{\"job\":\"kept\"}", details: (attempts: 25, options: (keep: 60s)))])
3.100 client0 send POST /queue/jobs/ack {"receipt":"3-4","result_dropped":true}
      committed to 19
      client0 gets queue jobs: resultNotStored
3.500 jump node1 by 100000s
3.500 jump node2 by -100000s
      committed to 21
4.000 client0 send GET /queue/jobs/messages/1?wait=1
      committed to 22
      client0 gets queue jobs: job((id: 1, state: done, deliveries: 1, attempts: 25, priority: 0, sentAt: 1.158291724s, startedAt: 1.354069228s, finishedAt: 1.554273045s, dueAt: 61s, result: "350"), at: 3.05407997s)
4.500 candidates node3
4.500 crash node1
      node1 is down
      node3 campaigns in term 3
      node3 leads in term 3
      committed to 25
9.000 client0 send GET /queue/jobs/messages/1?wait=1
      committed to 26
      client0 gets queue jobs: job((id: 1, state: done, deliveries: 1, attempts: 25, priority: 0, sentAt: 1.158291724s, startedAt: 1.354069228s, finishedAt: 1.554273045s, dueAt: 61s, result: "350"), at: 7.373884329s)
9.500 client0 send GET /queue/jobs/messages/3
      client0 gets queue jobs: job((id: 3, state: dead, body: "{\"job\":\"kept\"}", deliveries: 1, attempts: 25, priority: 0, sentAt: 1.753954774s, startedAt: 1.955129777s, finishedAt: 2.153955879s, history: [(attempt: 1, at: 2.153955879s, reason: unstorableResult)]), at: 7.871325905s)
       the faults stop for node1 node2 node3
       node1 starts, boot 2
       committed to 28
       held
