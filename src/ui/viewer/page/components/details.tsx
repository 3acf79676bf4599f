// The current row of the sequence diagram in full, with its place in the user's code, and what the nodes have
// published at that moment.

import type { Stack } from '../../../../database/events/node-events.ts';
import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import { lossText, type Row } from '../../../../timeline/diagram.ts';
import type { TimelineEvent } from '../../../../timeline/event.ts';
import { fieldOf } from '../../../../timeline/program-events.ts';
import { placeText, timeText, visible } from '../descriptions.ts';
import type { State } from '../state/shown-state.ts';
import { OpenTransactions } from './tracks.tsx';

export function DetailsPanel(props: {
  readonly state: State;
  readonly clusterState: ClusterState;
}) {
  const { state, clusterState } = props;
  const row = state.rows[state.rowIndex];
  return (
    <div class="details">
      {row === undefined ? (
        <p class="hint">Select a row of the diagram.</p>
      ) : (
        <>
          <p class="hint">
            {placeText(row)}
            {timeText(row.t, clusterState.opening, 3)}
            {transitText(row)}
          </p>
          {textsOf(row).map((text) => (
            <p key={text} class="text">
              {visible(text)}
            </p>
          ))}
        </>
      )}
      <PublishedStates clusterState={clusterState} />
      {row !== undefined && <Source state={state} stack={stackOf(row.event)} />}
      {row !== undefined && <OpenTransactions state={state} t={row.t} />}
    </div>
  );
}

function textsOf({ text, event }: Row): readonly string[] {
  if (event.kind === 'step' && event.sql !== undefined)
    return [text, event.sql.replaceAll(/\s+/g, ' ')];
  if (event.kind !== 'operation') return [text];
  return [text, event.fullText ?? '', event.why === null ? '' : `error: ${event.why}`].filter(
    Boolean,
  );
}

function transitText(row: Row): string {
  const { event, isLost, kind } = row;
  if (isLost) return lossText(row) === '' ? ', lost' : `, lost: ${lossText(row)}`;
  if (event.kind === 'operation' && event.outcome !== 'unknown')
    return `, ${Number(event.ms.toFixed(1))} ms after its call`;
  if (kind !== 'message' || event.kind !== 'message' || event.program === undefined) return '';
  return `, ${Number((event.t - event.program.sentAt).toFixed(1))} ms after it was sent`;
}

export function stackOf(event: TimelineEvent): Stack {
  if (event.kind === 'message') return event.program?.stack ?? [];
  return 'stack' in event ? (event.stack ?? []) : [];
}

export function Source({ state, stack }: { readonly state: State; readonly stack: Stack }) {
  if (stack.length === 0) return null;
  return (
    <ol class="stack" aria-label="Source">
      {stack.map((place, at) => (
        <li key={`${at} ${place}`}>
          <code>{visible(state.sources.get(place) ?? '')}</code>
          <small class="place" title={place}>
            {place.replace(/^\/.*\//, '…/').replace(/:\d+$/, '')}
          </small>
        </li>
      ))}
    </ol>
  );
}

const columnsMax = 16;

export function PublishedStates({ clusterState }: { readonly clusterState: ClusterState }) {
  const nodes = clusterState.sortedNodes;
  const all = nodes.flatMap(({ published }) => published?.map(([name]) => name) ?? []);
  const names = [...new Set(all)].slice(0, columnsMax);
  if (names.length === 0) return null;
  return (
    <div class="published">
      <table aria-label="Published states">
        <thead>
          <tr>
            <td />
            {names.map((name) => (
              <th key={name} scope="col">
                {visible(name)}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {nodes.map(({ name: node, condition, published }) => (
            <tr key={node}>
              <th scope="row">{node}</th>
              {published === null ? (
                <td colSpan={names.length} class="hint">
                  {condition === 'up' ? 'nothing published' : condition}
                </td>
              ) : (
                names.map((name) => <td key={name}>{visible(fieldOf(published, name) ?? '')}</td>)
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
