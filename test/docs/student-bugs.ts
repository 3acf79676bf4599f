// Bugs that are typical of a first Raft, as patches to the JavaScript solutions of the course. The first
// twenty were written before the checks that are meant to find them.

export interface StudentBug {
  readonly name: string;
  /** The stage whose program has the bug, and whose commands must find it. */
  readonly stage: number;
  /** Each patch names a solution by its stage, a text that occurs once in it, and the replacement. */
  readonly patches: readonly (readonly [stage: number, before: string, after: string])[];
}

export const studentBugs: readonly StudentBug[] = [
  {
    name: 'a node does not record its vote',
    stage: 2,
    patches: [[2, 'this.setTerm(this.term, candidate);', '']],
  },
  {
    name: 'the vote is not cleared in a new term',
    stage: 2,
    patches: [[2, 'this.setTerm(term, null);', 'this.setTerm(term, this.votedFor);']],
  },
  {
    name: 'a leader never steps down',
    stage: 2,
    patches: [
      [
        2,
        '  become(role, leader) {',
        "  become(role, leader) {\n    if (this.role === 'leader') return;",
      ],
    ],
  },
  {
    name: 'a heartbeat does not restart the election timer',
    stage: 2,
    patches: [
      [
        2,
        "this.become('follower', leader);\n    this.resetElectionTimer();",
        "this.become('follower', leader);",
      ],
    ],
  },
  {
    name: 'a candidate does not restart its timer, so a lost election is never repeated',
    stage: 2,
    patches: [
      [
        2,
        "this.become('candidate', null);\n    this.resetElectionTimer();",
        "this.become('candidate', null);",
      ],
    ],
  },
  {
    name: 'a refused vote is counted',
    stage: 2,
    patches: [
      [2, '(await this.call(peer, request))?.ok', '(await this.call(peer, request)) !== null'],
    ],
  },
  {
    name: 'a candidate needs the votes of all nodes',
    stage: 2,
    patches: [[2, '2 * agreed > node.peers.length + 1', 'agreed > node.peers.length']],
  },
  {
    name: 'a follower does not compare the term of the previous entry',
    stage: 3,
    patches: [[3, '!this.hasEntry(prevIndex, prevTerm)', 'prevIndex > this.lastIndex']],
  },
  {
    name: 'a follower never cuts off its log',
    stage: 3,
    patches: [
      [
        3,
        'this.log.splice(index, Infinity, ...entries);',
        'this.log.push(...entries.slice(this.log.length - index));',
      ],
    ],
  },
  {
    name: 'the leader responds before the entry is committed',
    stage: 3,
    patches: [
      [
        3,
        'this.commitUpTo(this.committableIndex());\n  }',
        'this.commitUpTo(this.lastIndex);\n  }',
      ],
    ],
  },
  {
    name: 'nextIndex does not go back after a rejection',
    stage: 3,
    patches: [
      [3, ' else this.nextIndex.set(peer, Math.min(prevIndex, response.commitIndex + 1));', ''],
    ],
  },
  {
    name: 'a waiting request is found by its index alone',
    stage: 3,
    patches: [
      [3, `\`\${this.lastIndex + 1}/\${this.term}\``, 'this.lastIndex + 1'],
      [3, `\`\${this.commitIndex}/\${term}\``, 'this.commitIndex'],
    ],
  },
  {
    name: 'a node votes for a candidate whose log is behind',
    stage: 4,
    patches: [[4, '!isBehind && ', '']],
  },
  {
    name: 'a vote compares only the lengths of the logs',
    stage: 4,
    patches: [
      [
        4,
        'lastTerm < ownTerm || (lastTerm === ownTerm && lastIndex < this.lastIndex)',
        'lastIndex < this.lastIndex',
      ],
    ],
  },
  {
    name: 'the leader does not count itself toward the majority',
    stage: 4,
    patches: [
      [4, '[this.lastIndex, ...this.matchIndex.values()]', '[...this.matchIndex.values()]'],
    ],
  },
  {
    name: 'matchIndex is taken from the log when the response arrives',
    stage: 4,
    patches: [
      [3, 'Math.max(this.matchIndex.get(peer), prevIndex + entries.length)', 'this.lastIndex'],
    ],
  },
  {
    name: 'the leader serves reads without a heartbeat',
    stage: 5,
    patches: [[5, '(await this.confirmLeadership()) ? index : null', 'index']],
  },
  {
    name: 'a follower does not wait for the read index',
    stage: 5,
    patches: [
      [5, 'this.reads.push({ index, request });', 'this.reads.push({ index: 0, request });'],
    ],
  },
  {
    name: 'the term and the vote are not saved',
    stage: 6,
    patches: [[6, 'this.save({ term, votedFor });', '']],
  },
  {
    name: 'recovery appends all saved entries, also those that were cut off',
    stage: 6,
    patches: [
      [
        6,
        'this.log.splice(record.index, Infinity, ...record.entries)',
        'this.log.push(...record.entries)',
      ],
    ],
  },
];

/** Bugs of stage 2 that random faults rarely expose, each with the finding of `--elections`. */
export const electionBugs: readonly (StudentBug & { readonly why: RegExp })[] = [
  {
    name: 'a candidate wins with two of five votes',
    stage: 2,
    patches: [[2, '2 * agreed > node.peers.length + 1', '2 * agreed >= node.peers.length']],
    why: /^n\d became the leader of term \d+ with at most 2 of 5 votes/,
  },
  {
    name: 'a candidate keeps the votes of its earlier terms',
    stage: 2,
    patches: [
      [2, 'idsInTerm = 0;\n\n', 'idsInTerm = 0;\n  voters = new Set();\n\n'],
      [2, 'if (agrees) agreed += 1;', 'if (agrees) agreed = this.voters.add(agrees).size;'],
      [2, 'count(await ask(peer))', 'count((await ask(peer)) && peer)'],
    ],
    why: /^n\d became the leader of term \d+ (with at most [12] of 5 votes|although it had got only)/,
  },
  {
    name: 'a candidate counts votes that arrive in its next term',
    stage: 2,
    patches: [
      [2, 'return this.term === term ? response : null;', 'return response;'],
      [2, 'hasWon && this.term === term', "hasWon && this.role === 'candidate'"],
    ],
    why: /^n\d became the leader of term \d+ although it had got only messages of other terms/,
  },
  {
    name: 'a heartbeat clears the vote',
    stage: 2,
    patches: [[2, '(_body, leader) {', '(_body, leader) {\n    this.votedFor = null;']],
    why: /^n\d and n\d were both the leader of term \d+$/,
  },
  {
    name: 'a leader ignores higher terms in responses',
    stage: 2,
    patches: [[2, 'if (response !== null) this', "if (response && this.role !== 'leader') this"]],
    why: /^n\d was still the leader of term \d+, 10 s after it got a response with term/,
  },
];
