0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 19
2.000 client0 as ann
2.000 client0 over http
2.000 client0 at node2
2.000 client1 as operator
2.000 client1 over http
2.000 client1 at node1
2.100 delay forward node2->node1 by 1.2s for 3s
2.200 client0 send POST /queue/jobs/receive?ack=auto&wait=1
2.300 client1 send POST /queue/jobs {"job":"first"}
      committed to 20
      client1 gets queue jobs: sent(1, isRepeated: false)
2.400 client1 send POST /queue/jobs {"job":"second"}
      committed to 21
      client1 gets queue jobs: sent(2, isRepeated: false)
      committed to 22
4.000 client1 send POST /access/revoked/web%2Fann
      committed to 23
      client1 gets revocation web/ann: done
      committed to 27
      the faults stop for node1 node2 node3
      held
