name: Who leads, and why
about: >-
  Two customers want the last concert ticket, and their requests reach different nodes. Somebody
  must decide who was first. So the nodes elect one of them as the leader, which puts all writes
  in order, and the others are its followers.
questions:
  - before:
      - { choose: leader, as: first }
      - { term: first, as: then }
      - say: >-
          {first} has won the election. Elections are numbered, and the time from one to the next
          is called a term, like a term of office. The leader is about to freeze, as overloaded
          machines do. The others will no longer hear from it, and will elect another one.
    ask: '{first} leads in term {then}. In which term will the next leader lead?'
    choices:
      - same: In term {then} as well. It stands in for {first}.
      - higher: In a higher one.
    proof:
      - pause: first
      - { term: leader, since: then, expect: higher }
    why: >-
      A follower that misses its leader first asks the others whether it could win. It is then a
      pre-candidate. If a majority says yes, it becomes a candidate: it begins the next term and
      asks for votes. It needs a majority, and each node votes only once in a term, so no term can
      have two leaders. Every message carries the term of its sender. When {first} wakes up and
      sees a higher number than its own, it knows that it has been replaced.
    read: The Raft paper, sections 5.1 and 5.2
  - before:
      - resume: first
      - { role: first, expect: follower, within: 20s }
      - { put: tickets, value: 1 }
      - wait: converged
      - { choose: leader, as: alone }
      - say: >-
          Next, a broken cable will cut the leader off from the others. This is a split. All three
          nodes keep running, and customers still reach each of them.
    ask: '{alone} will be alone on its side. May it sell the last ticket?'
    choices:
      - ok: Yes. It was elected, and has heard of no higher term.
      - unavailable: No. It refuses the write.
    proof:
      - split: alone
      - { put: tickets, value: 0, via: alone, expect: unavailable }
    why: >-
      A leader can decide nothing without a majority, and one of three is none. For all that
      {alone} knows, the other two have elected a new leader and sold the ticket already. So the
      smaller side of a split may neither confirm a write for the cluster nor elect a leader.
      {alone} stays a pre-candidate in its old term, and waits for the cable.
    read: The Raft paper (extended version), sections 5.2 and 8
task:
  before:
    - heal: all
    - wait: converged
    - { choose: leader, as: last }
    - { term: last, as: now }
  do: >-
    The split is over, and {last} leads in term {now}. Cause an election without killing a node,
    and let the cluster explain who voted for the winner. Then set the key election to seen, and
    see to it that all three nodes answer again.
  tools:
    - dsys status
    - dsys pause NODE
    - dsys explain leader
    - dsys put KEY VALUE
    - dsys resume NODE
  solution:
    - dsys pause leader
    - dsys wait --for leader
    - dsys explain leader
    - dsys put election seen
    - dsys resume all
  check:
    - { term: leader, since: now, expect: higher, why: 'Nobody leads in a term after {now}.' }
    - { get: election, expect: seen, why: The key election does not have the value seen. }
    - { count: running, expect: 3, why: Not all three nodes answer. }
