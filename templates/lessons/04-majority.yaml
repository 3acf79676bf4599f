name: What a majority is for
about: >-
  A power failure takes out two of the three servers of an airline. The third one is healthy and
  has all bookings. Passengers are waiting at the counter.
questions:
  - before:
      - { put: seat:12, value: Ann, consistency: all }
      - { choose: leader, as: last }
      - { kill: follower, as: one }
      - { kill: follower, as: two }
    ask: '{last} is left, and it was the leader. Does it book seat 13 for Ben?'
    choices:
      - ok: Yes. The others are dead, so nobody can contradict it.
      - unavailable: No.
    proof:
      - { put: seat:13, value: Ben, via: last, expect: unavailable }
    why: >-
      You know that the others are dead, but {last} only knows that they are silent. A broken cable
      would look the same, and then the other two would be selling seats as well. Two groups that
      both decide are called a split brain. The majority rule prevents it, because a cluster has
      room for only one majority. Three nodes therefore survive one failure, and five survive two.
    read: The Raft paper, sections 2 and 5.2
  - ask: Reading changes nothing. Does {last} at least say who has seat 12?
    choices:
      - unavailable: No, it refuses that too.
      - Ann: Yes, it answers Ann.
    proof:
      - { get: seat:12, via: last, expect: unavailable }
    why: >-
      The others might have given the seat to somebody else, and then Ann would be a stale read.
      The cluster promises to behave like a single copy, where every read sees the latest confirmed
      write. This promise is called linearizability. To keep it, a leader asks a majority whether
      it still leads before it answers a read.
    read: The Raft paper (extended version), section 8
task:
  do: Start as few nodes as necessary, and set seat:13 to Ben.
  tools: [dsys status, dsys start NODE, dsys put KEY VALUE]
  solution:
    - dsys start {one}
    - dsys put seat:13 Ben
  check:
    - { get: seat:13, expect: Ben, why: The cluster does not confirm that Ben has seat:13. }
    - { count: running, expect: 2, why: 'It works, but fewer nodes would do. Kill one.' }
