name: Three regions
about: >-
  A shop has customers in America, Europe and Asia, and one node in each of these regions. A
  message from one region to another takes 50 ms, so a round trip takes 100 ms. No faster computer
  changes that, because most of it is the time that light needs.
zones: [us, eu, ap]
latency: 50ms
questions:
  - before:
      - { choose: leader, as: home }
      - { choose: follower, as: away }
      - say: The leader is {home}. Ann lives next to it, so she reaches it without any delay.
    ask: About how long does a write of Ann take at one, at quorum and at all?
    choices:
      - 0ms, 0ms, 100ms: No time at one and quorum, and 100 ms at all.
      - 0ms, 100ms, 200ms: No time, 100 ms and 200 ms.
      - 100ms, 100ms, 100ms: 100 ms at each level, because each write reaches every region.
    proof:
      - { measure: ann, consistency: one, via: home, expect: 0ms, within: 20s }
      - { measure: ann, consistency: quorum, via: home, expect: 100ms, within: 20s }
      - { measure: ann, consistency: all, via: home, expect: 200ms, within: 20s }
    why: >-
      At one, the nearest disk is enough, and the other regions get the write later. A quorum needs
      a second node, which is one round trip away. At all, the leader then tells the others that
      the write is committed, and waits until they have applied it: a second round trip. So
      consistency costs time even while nothing is broken.
    read: Abadi, Consistency tradeoffs in modern distributed database system design (2012)
  - before:
      - say: Bob lives next to {away}, which is a follower.
    ask: About how long does a write of Bob take at one, at quorum and at all?
    choices:
      - 0ms, 100ms, 200ms: As long as for Ann, because all regions are equally far apart.
      - 100ms, 200ms, 300ms: 100 ms longer than for Ann, at each level.
      - 0ms, 200ms, 300ms: No time at one, and otherwise 100 ms longer than for Ann.
    proof:
      - { measure: bob, consistency: one, via: away, expect: 0ms, within: 20s }
      - { measure: bob, consistency: quorum, via: away, expect: 200ms, within: 20s }
      - { measure: bob, consistency: all, via: away, expect: 300ms, within: 20s }
    why: >-
      Only the leader can order writes, so {away} forwards them, and Bob pays for the way there and
      back. A write at one needs no leader, which is why it is fast everywhere. But Ann and Bob can
      then change the same key without seeing each other's write.
    read: Corbett and others, the Spanner paper (2012), section 2.1
  - before:
      - { put: order, value: paid }
      - say: A storm cuts the power in the whole region of {home}, the leader.
      - kill: home
      - wait: leader
    ask: At which levels can Bob still read the order?
    choices:
      - paid, unavailable, unavailable: Only at one, because the region of the leader is gone.
      - paid, paid, unavailable: At one and at quorum.
      - paid, paid, paid: At all three levels.
    proof:
      - { get: order, consistency: one, via: away, expect: paid, within: 20s }
      - { get: order, consistency: quorum, via: away, expect: paid }
      - { get: order, consistency: all, via: away, expect: unavailable }
    why: >-
      Each partition has one replica in each region, so the two other regions are a majority, and
      elect a new leader. The order is safe, because its write had waited for a second region. That
      is what the 100 ms were for. With only two regions, one of them would hold the majority, and
      its loss would stop the shop.
    read: The Dynamo paper, section 4.6
task:
  before:
    - start: home
    - wait: converged
  do: >-
    All regions are back. Now cut Europe off from the others, without killing its node. Then write
    the key cart with the value tea in Europe, at a level that still works there.
  tools: [dsys isolate zone=ZONE, dsys put KEY VALUE --via zone=ZONE --consistency LEVEL, dsys heal]
  solution:
    - dsys isolate zone=eu
    - dsys put cart tea --via zone=eu --consistency one
  check:
    - { count: running, expect: 3, why: All three nodes should be running. }
    - get: cart
      consistency: one
      via: zone=eu
      expect: tea
      why: The node in Europe does not have cart = tea.
    - get: cart
      via: zone=eu
      expect: unavailable
      why: Europe still reaches a majority, so it is not cut off.
