// The first sentence of `dsys status`, and the steps that it suggests, with their commands as buttons.

import type { Health } from '../../../../database/status/health.ts';
import { type Advice, adviceText, type Command, piecesOf } from '../../../../foundation/errors.ts';
import type { HealthEvent } from '../../../../timeline/status-events.ts';
import { timeText } from '../descriptions.ts';
import type { State } from '../state/shown-state.ts';
import { CommandButton, commandOf, type RunCommand } from './commands.tsx';

const signs: Readonly<Record<Health, string>> = { healthy: '✓', degraded: '▲', unavailable: '✕' };

export function HealthLine({
  state,
  health,
}: {
  readonly state: State;
  readonly health: HealthEvent | null;
}) {
  if (health === null) {
    return (
      <p class="health" aria-live="polite">
        <strong>{state.isPresent ? 'checking…' : 'health unknown'}</strong>
      </p>
    );
  }
  return (
    <p class={`health ${health.health}`} aria-live="polite">
      <strong
        data-sign={signs[health.health]}
      >{`${state.isPast ? 'was ' : ''}${health.health}:`}</strong>{' '}
      {health.healthReason}
    </p>
  );
}

/** Without this notice, a paused page could be mistaken for the present. */
export function PastNotice({ state }: { readonly state: State }) {
  const { health, opening } = state.eventStore.latest;
  const isKnown = health !== null && state.isConnected;
  const now = isKnown ? ` The cluster is ${health.health} now.` : '';
  return (
    <p class="past">{`This is ${timeText(state.playhead.t, opening, 0)}.${now} Press Live to return.`}</p>
  );
}

export function Remedies({
  steps,
  run,
}: {
  readonly steps: readonly Advice[];
  readonly run: RunCommand;
}) {
  return (
    <ol class="remedies" aria-label="What to do">
      {steps.map((step) => (
        <li key={adviceText(step)}>
          {piecesOf(step).map((piece, at) =>
            typeof piece === 'string' ? piece : <Remedy key={at} command={piece} run={run} />,
          )}
        </li>
      ))}
    </ol>
  );
}

/** The page may not read or write files, so snapshots are left to the terminal. */
function Remedy({ command, run }: { readonly command: Command; readonly run: RunCommand }) {
  const text = commandOf(command.dsys);
  if (command.dsys[0] === 'snapshot') return <code>{text}</code>;
  // The button is about to disappear. Without a focus, another press of the space bar would pause the page.
  const runAndRefocus: RunCommand = (words) => {
    document.querySelector<HTMLElement>('button.live')?.focus();
    return run(words);
  };
  return <CommandButton label={text} words={command.dsys} run={runAndRefocus} />;
}
