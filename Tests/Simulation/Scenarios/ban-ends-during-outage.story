      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node2 campaigns in term 2
      node2 leads in term 2
      committed to 13
2.100 client0 send POST /rooms {"room_name":"lobby","creator_id":"ann"}
      committed to 14
      client0 gets chat lobby: room(room(creation: (id: 5414fdb7, name: "lobby", creator: "ann", admin: node1, at: 1750000005301ms), memberCount: 0, details: (lastSequence: 0, revision: 0, readSequence: 0, unreadableCount: 0, role: editor)))
2.500 client0 send PUT /rooms/$room_id/restrictions/bob?restriction=banned&duration=3
      committed to 15
      client0 gets chat 5414fdb7: room(restricted([(restriction: banned, imposedBy: "[moderator]", details: (at: 1750000005700ms, until: 1750000008700ms), end: 4.68777s)]))
3.000 crash node1 node2 node3 for 5s
      node1 is down
      node2 is down
      node3 is down
      node1 starts, boot 2
      node2 starts, boot 2
      node3 starts, boot 2
      node2 campaigns in term 3
      node2 leads in term 3
      committed to 22
10.000 client0 send GET /rooms/$room_id/restrictions
       client0 gets chat 5414fdb7: room(roster([], total: 0))
       the faults stop for node1 node2 node3
       held
