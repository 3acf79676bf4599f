name: Asymmetric link
about: The leader hears the others, but they do not hear it. It must step down, or nobody could write.
consensus: raft
steps:
  - put: k
    value: 1
  - choose: follower
    as: other
  - split: leader
    oneWay: true
    as: mute
    why: Everything that the leader sends is lost. What it receives arrives, so it looks healthy to itself.
  - put: k
    value: 2
    via: other
    within: 20s
    why: The others hear nothing and elect a new leader. The old one gets no responses to its messages, and steps down.
  - get: k
    via: other
    expect: 2
  - heal: all
  - wait: converged
  - get: k
    via: mute
    expect: 2
    why: The former leader has what was written without it.
