name: A first cluster
about: >-
  A shop keeps its orders on one server, and when that server fails, the shop is closed. So it
  buys two more and keeps a copy on each. Three such servers have just started on your machine:
  each is a node, and together they are a cluster.
questions:
  - before:
      - say: A customer orders a book. The shop sends the order to node1, and to no other node.
      - { put: order:1, value: book, via: node1 }
    ask: The warehouse now asks node3 for this order. What does it get?
    choices:
      - null: Nothing, because the order went to node1.
      - book: The book.
      - failed: An error, because it has asked the wrong node.
    proof:
      - { get: order:1, via: node3, expect: book }
    why: >-
      The nodes keep a list of all writes, called the log, and copy every new entry to each other.
      This is replication, and each copy of the data is a replica. All nodes carry out the same
      log in the same order, so they end up with the same data, and you can ask any of them.
    read: Ongaro and Ousterhout, the Raft paper (2014, extended version), section 2
  - before:
      - say: Now one of the three servers breaks down.
      - { kill: follower, as: dead }
    ask: The next order cannot be copied to {dead}. Does the cluster accept it?
    choices:
      - ok: Yes, two copies are enough.
      - unavailable: No, every node must store it first.
    proof:
      - { put: order:2, value: lamp, expect: ok }
    why: >-
      A write counts as soon as more than half of the nodes have stored it. They are a majority,
      also called a quorum. Two of three are enough because of a simple fact: whichever two nodes
      you ask later, at least one of them is among the two that stored the order. So the cluster
      cannot overlook it, and it never has to wait for the third node.
    read: The Raft paper, section 5.3
task:
  do: >-
    Look at the cluster, and start the node that is down. Then store an order of your own, with
    the key order:3 and the value kettle.
  tools: [dsys status, dsys start NODE, dsys put KEY VALUE, dsys get KEY]
  solution:
    - dsys start {dead}
    - dsys put order:3 kettle
  check:
    - { get: order:3, expect: kettle, why: The key order:3 does not have the value kettle. }
    - { count: running, expect: 3, why: Not all three nodes are running. }
