0.000 candidates node1
      node1 starts, boot 1
      node2 starts, boot 1
      node3 starts, boot 1
      committed to 1
      node1 campaigns in term 2
      node1 leads in term 2
      committed to 13
2.000 client0 at node1
2.000 crash node3 for 3s
      node3 is down
2.100 client0 write r0 value1
      committed to 14
      client0 writes r0: done
2.200 client0 write r0 value2
      committed to 15
      client0 writes r0: done
2.300 client0 write r0 value3
      committed to 16
      client0 writes r0: done
2.400 client0 write r0 value4
      committed to 17
      client0 writes r0: done
2.500 client0 write r0 value5
      committed to 18
      client0 writes r0: done
2.600 client0 write r0 value6
      committed to 19
      client0 writes r0: done
      committed to 20
2.700 client0 write r0 value7
      committed to 21
      client0 writes r0: done
2.800 client0 write r0 value8
      committed to 22
      client0 writes r0: done
2.900 client0 write r0 value9
      committed to 23
      client0 writes r0: done
      node3 starts, boot 2
      committed to 25
7.000 client1 at node3
7.000 client1 read r0
      client1 reads r0: value9
      the faults stop for node1 node2 node3
      committed to 29
       held
