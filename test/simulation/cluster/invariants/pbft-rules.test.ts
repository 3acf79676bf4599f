// Fabricated new-view messages, and a node that enters the view or does not.

import { expect, it } from 'vitest';
import type { Input, Ready } from '../../../../src/core/contract.ts';
import { NewViewIsComplete } from '../../../../src/simulation/cluster/invariants/pbft-rules.ts';
import type { MachineView } from '../../../../src/simulation/cluster/observers/observers.ts';

const at = (sequence: number) => ({ statement: { sequence } });

/** The places 4 and 5 were prepared, and a checkpoint covers 4. */
function newView(continued: readonly number[]): Input {
  const changes = [
    { statement: { stable: null, prepared: [at(4), at(5)] } },
    { statement: { stable: at(4), prepared: [] } },
  ];
  const signed = { statement: { view: 1, changes, votes: continued.map(at) } };
  const message = { kind: 'pbft', message: { kind: 'new-view', signed } };
  return { kind: 'message', message } as unknown as Input;
}

function observe(inputs: readonly Input[], { isChanging }: { isChanging: boolean }): void {
  const pbft = { view: () => ({ view: 1, isChanging }) };
  const machine = { name: 'node1', pbft } as unknown as MachineView;
  const rule = new NewViewIsComplete();
  for (const input of inputs) rule.onInput(machine, input);
  rule.onReady(machine, { messages: [] } as unknown as Ready);
}

it('a node must not enter a view that leaves out a prepared place (§4.4)', () => {
  expect(() => observe([newView([])], { isChanging: false })).toThrow('prepared at place 5');
  expect(() => observe([newView([])], { isChanging: true })).not.toThrow();
});

it('one complete message is enough, whatever a liar sends before and after it', () => {
  const inputs = [newView([]), newView([5]), newView([])];
  expect(() => observe(inputs, { isChanging: false })).not.toThrow();
});
