      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node2 campaigns in term 2
      node2 leads in term 2
      committed to 13
2.100 client0 send POST /queue/a {"n":1}
      committed to 14
      client0 gets queue a: sent(1, isRepeated: false)
2.200 client0 send POST /queue/b {"n":2}
      committed to 15
      client0 gets queue b: sent(2, isRepeated: false)
2.300 client0 send PUT /queue/a/schedules/tick {"data":{},"every":1}
      committed to 16
      client0 gets queue a: schedule(id: "tick", definition: (timing: every(1s), missed: once, body: "{}", priority: 0, attempts: 25), revision: 3, nextRun: 1750000006000ms, runs: 0, skipped: 0)
2.400 client0 send PUT /queue/b/schedules/tick {"data":{},"every":1}
      committed to 17
      client0 gets queue b: schedule(id: "tick", definition: (timing: every(1s), missed: once, body: "{}", priority: 0, attempts: 25), revision: 4, nextRun: 1750000006000ms, runs: 0, skipped: 0)
7.000 client0 send POST /queue/a/receive?ack=auto
      committed to 18
      client0 gets queue a: received([(receipt: (message: 1, delivery: 5), count: 1, body: "{\"n\":1}", details: (attempts: 25))])
      committed to 19
9.000 client0 send POST /queue/a/receive?ack=auto
      committed to 20
      client0 gets queue a: received([(receipt: (message: 6, delivery: 7), count: 1, body: "{}", details: (attempts: 25, origin: (schedule: "tick", due: 1750000006000ms)))])
      committed to 21
       the faults stop for node1 node2 node3
       held
