name: Where a key lives
about: >-
  A photo service has filled its three servers, and buys a fourth. That only helps if each server
  stores just a part of the photos. But then everybody must be able to work out where a photo is.
questions:
  - before:
      - { put: photo:1, value: beach }
      - say: >-
          A hash function turns each key into a number, and that number selects one of a fixed
          set of partitions. A partition is a share of the keys, with three replicas.
      - { replicas: photo:2, expect: 3 }
      - { replicas: photo:1, expect: 3 }
    ask: The fourth node joins. How many of all replicas have to move?
    choices:
      - 0%: None. The new node only gets new photos.
      - 25%: A quarter.
      - 100%: All of them, because every place is calculated again.
    proof:
      - { join: node4, expect: 25% }
    why: >-
      The new node takes its fair share, and the rest stays where it is. If the place of a key were
      its hash modulo the number of nodes, one more node would change the place of most keys.
      Instead, nodes and partitions have positions on a ring, and a partition prefers the nodes
      that come next on it. A new node leaves the order of the others as it is. This is consistent
      hashing.
    read: The Dynamo paper, sections 4.2 and 6.2
  - ask: The cluster has four nodes now. How many of them store photo:1?
    choices:
      - 1: One.
      - 4: All four.
      - 3: Three.
    proof:
      - { replicas: photo:1, expect: 3 }
    why: >-
      The number of copies is the replication factor, and it does not grow with the cluster. Each
      partition has its own log, its own leader and its own majority among its three nodes. So more
      nodes give you more room, but no more safety: a photo can be read only while two of its three
      nodes are running.
    read: The Dynamo paper, section 4.3
task:
  before:
    - { choose: replica, of: photo:1, as: one }
    - { choose: replica, of: photo:1, as: two }
  do: >-
    Find out which nodes store photo:1. Then kill exactly two nodes, chosen so that the photo can
    no longer be read. Not every pair will do.
  tools: [dsys explain KEY, dsys kill NODE NODE, dsys get KEY, dsys start NODE]
  solution:
    - dsys explain photo:1
    - dsys kill {one} {two}
  check:
    - { count: running, expect: 2, why: Exactly two of the four nodes should be running. }
    - get: photo:1
      expect: unavailable
      why: The photo can still be read, because two of its three replicas are running.
