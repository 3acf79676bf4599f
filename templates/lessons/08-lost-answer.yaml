name: A response gets lost
about: >-
  A customer presses "Pay 30 euros" on a train, which enters a tunnel. The app waits, gives up, and
  shows a button that says "Try again". You have probably pressed such a button yourself.
questions:
  - before:
      - { put: charged, value: 0 }
      - lose-answers: all
      - incr: charged
        value: 30
        expect: unknown
        why: The app has heard nothing for two seconds.
      - heal: all
      - say: The tunnel ends, and the customer tries again.
      - { incr: charged, value: 30 }
    ask: The app has seen one payment succeed. How much was charged?
    choices:
      - 30: 30 euros.
      - 60: 60 euros.
      - 0: Nothing, because the cluster noticed the confusion.
    proof:
      - { get: charged, expect: 60, within: 10s }
    why: >-
      The first request had arrived, and only its answer was lost. To the sender, a lost request
      and a lost answer look the same. So a write has three outcomes: ok, failed, and unknown.
      Trying until you hear ok is called at-least-once delivery, and it produces duplicates.
    read: The Raft paper (extended version), section 8
  - before:
      - say: >-
          The next version of the app gives each payment a number before it sends anything, and
          stores the payment under that number, but only if the key is new. Here comes the tunnel.
      - lose-answers: all
      - { put: payment:42, value: 30, ifVersion: 0, expect: unknown }
      - heal: all
      - wait: converged
    ask: The app sends payment 42 again. What does the cluster answer?
    choices:
      - conflict: That this key exists already.
      - ok: That it has stored another payment.
      - unknown: That it cannot know whether the first one arrived.
    proof:
      - { put: payment:42, value: 30, ifVersion: 0, expect: conflict }
    why: >-
      This refusal is good news: now the app knows that its payment is stored, and stored once. A
      request that can be repeated without harm is idempotent, and its number is an idempotency
      key. The dsys library numbers its own retries in this way. But it cannot know that two calls
      of your program mean the same payment.
    read: The Raft paper (extended version), section 8, on serial numbers
task:
  do: >-
    Refund the double charge: bring charged back to 30, and set refund:1 to done. Use one command
    that does no harm if it is repeated, and run it twice to see that.
  tools:
    - dsys get KEY
    - dsys txn --check KEY=VALUE --put KEY=VALUE --put KEY=VALUE
  solution:
    - dsys txn --check charged=60 --put charged=30 --put refund:1=done
  check:
    - { get: charged, expect: 30, why: The key charged does not have the value 30. }
    - { get: refund:1, expect: done, why: The key refund:1 does not have the value done. }
