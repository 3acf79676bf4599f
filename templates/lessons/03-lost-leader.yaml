name: The leader dies
about: >-
  A customer pays, and the cluster confirms the payment. A moment later, the leader crashes. The
  customer has a receipt, so the payment had better still be there.
questions:
  - before:
      - { choose: leader, as: old }
      - { choose: follower, as: late }
      - { choose: follower, as: witness }
      - say: To make it harder, {late} is down when the customer pays.
      - kill: late
      - put: invoice:7
        value: paid
        why: Only {old}, the leader, and {witness} have stored it.
      - kill: old
    ask: >-
      {witness} has the payment in its log, and {late} has missed it. What will {late} answer when
      it runs again?
    choices:
      - null: That there is no payment.
      - unavailable: Nothing. It is one word against another, so they wait for {old}.
      - paid: That the invoice is paid.
    proof:
      - start: late
      - { get: invoice:7, via: late, expect: paid }
    why: >-
      The two elected a new leader, and each needed the vote of the other. But a node never votes
      for a candidate whose log is behind its own, so {late} could not win without the payment.
      This rule is the election restriction. The majority that stored a write and the majority
      that elects a leader always share a node, so every new leader has every confirmed write.
    read: The Raft paper, section 5.4.1
  - before:
      - { put: invoice:8, value: paid }
      - wait: leader
      - say: Business goes on, and somebody repairs the old leader.
    ask: '{old} starts again with everything that it had on its disk. What is it now?'
    choices:
      - follower: A follower.
      - leader: The leader again. The other one only stood in for it.
      - down: It may not come back, because it has missed a write.
    proof:
      - start: old
      - wait: converged
      - { role: old, expect: follower, within: 20s }
    why: >-
      A leader is elected for one term, and the term of {old} is over. It starts as a follower,
      hears of the higher term, and gets the entries that it has missed from the new leader.
      Replacing a failed leader in this way is called failover. Nobody had to be woken up for it.
    read: The Raft paper, sections 5.1 and 5.3
task:
  before:
    - { term: leader, as: now }
  do: >-
    Now it is your turn. Kill the leader, leave it down, and set invoice:9 to paid. The events of
    the cluster show how long the failover took.
  tools: [dsys status, dsys kill NODE, dsys put KEY VALUE, dsys events]
  solution: [dsys kill leader, dsys put invoice:9 paid]
  check:
    - { count: running, expect: 2, why: Exactly one node should be down. }
    - term: leader
      since: now
      expect: higher
      why: The leader of term {now} still leads. Did you kill a follower?
    - { get: invoice:9, expect: paid, why: The key invoice:9 does not have the value paid. }
