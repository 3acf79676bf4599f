name: Traitor in Raft
about: The leader answers with wrong values, and nothing in Raft notices it. Its data is still right.
consensus: raft
steps:
  - put: balance
    value: 100
  - corrupt: leader
    how: wrong-value
    as: traitor
    why: From now on, the leader lies to clients. What it stores and sends to other nodes is right.
  - get: balance
    expect: 200
    why: Raft survives nodes that stop. It believes every word of a node that speaks, and so does the client.
  - heal: all
  - get: balance
    expect: 100
    why: Only the response was wrong.
