name: A node that lies
about: >-
  So far, nodes have crashed, frozen or lost their connection, but whatever they said was true. Now
  somebody breaks into one server of a bank. It keeps running, and gives wrong answers.
questions:
  - before:
      - { put: balance, value: 100, consistency: all }
      - { corrupt: leader, as: liar }
    ask: '{liar}, the leader, lies, and the other two are honest. What does it say at level quorum?'
    choices:
      - 100: 100, because the majority outvotes it.
      - 200: A wrong balance, and nobody notices.
      - failed: The client gets an error, because the nodes disagree.
    proof:
      - { get: balance, via: liar, expect: 200 }
    why: >-
      The majority only confirms who the leader is. The value comes from one node, and the client
      trusts it. Raft is built for nodes that fail by stopping. A node that may do anything,
      including lie, has a Byzantine fault, and a single one is enough to break the promises of
      Raft. The next lesson shows a protocol that survives it.
    read: The Raft paper, section 2
task:
  before:
    - heal: all
    - { put: savings, value: 350, consistency: all }
    - { corrupt: follower, as: next }
  do: >-
    {liar} is honest again, but the intruder has moved on to {next}. Collect evidence: ask each
    node for its own copy of savings, and store what {next} claims under the key claim. Then kill
    {next}.
  tools: [dsys get KEY --consistency one --via NODE, dsys put KEY VALUE, dsys kill NODE]
  solution:
    - dsys get savings --consistency one --via {next}
    - dsys put claim 450
    - dsys kill {next}
  check:
    - { role: next, expect: down, why: The node that lies is still running. }
    - { count: running, expect: 2, why: An honest node is down as well. }
    - { get: claim, expect: 450, why: The key claim does not have what the liar has said. }
