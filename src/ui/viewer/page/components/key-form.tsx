// The form that writes, reads and deletes the selected key. A change names the version that the form has
// read, and a write keeps the TTL. The user must confirm a write that replaces what the form has not shown.

import type { KeyListing } from '../../../../core/model/key-listing.ts';
import { limits } from '../../../../core/model/limits.ts';
import { consistencies } from '../../../../core/model/operation.ts';
import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import { shortText } from '../../../../timeline/replica-event.ts';
import { useState } from '../preact.ts';
import type { Draft, State } from '../state/shown-state.ts';
import { CommandRow, type RunCommand } from './commands.tsx';
import { type KeyPages, useListing, useRetry } from './key-queries.ts';
import { shownKey } from './replicas.tsx';

interface Route {
  readonly via: string;
  readonly level: string;
}

/** Reading one key is cheap, so the form waits only briefly for another keystroke. */
const delayMs = 80;

export function KeyForm(props: {
  readonly state: State;
  readonly clusterState: ClusterState;
  readonly pages: KeyPages;
  readonly run: RunCommand;
}) {
  const { state, clusterState, pages } = props;
  const key = shownKey(state);
  const [route, setRoute] = useState({ via: '', level: 'quorum' });
  // Until the user selects a key, the page follows the last write. Reading each such key would be polling.
  const isSelected = state.key !== '';
  const { listing, isCurrent } = useListing(isSelected ? { key } : null, pages.round, delayMs);
  useRetry(state, listing, pages.refresh);
  const read = isCurrent ? listing : null;
  const row = read?.rows?.[0];
  const draft = chooseDraft(state.draft, key, read);
  const text = draft?.text ?? row?.text;
  const isReadOnly = clusterState.isEtcd && route.level === 'one';
  const warning = read && describeLoss(read, draft, route);
  const run: RunCommand = async (words) => {
    const result = await props.run(words);
    if (!result.isFailed && words[0] !== 'get' && state.draft === draft) state.draft = null;
    pages.refresh();
    return result;
  };
  const via = clusterState.nodes.has(route.via) ? route.via : '';
  const { put, get, del } = buildCommands(key, text, read, { ...route, via });
  const canChange = read !== null && !isReadOnly;
  return (
    <>
      <div class="field">
        <label for="value">Value</label>
        <textarea
          id="value"
          value={text ?? ''}
          placeholder={isSelected ? choosePlaceholder(read, text) : 'select a key to edit it'}
          aria-describedby="key-note"
          spellcheck={false}
          disabled={key === ''}
          onFocus={() => {
            state.key = key;
          }}
          onInput={({ currentTarget }) => {
            state.draft = { key, text: currentTarget.value, version: (draft ?? row)?.version ?? 0 };
          }}
        />
      </div>
      <p id="key-note" class="hint" aria-live="polite">
        {isReadOnly ? 'etcd writes only at quorum.' : warning || chooseHint(read, text, route)}
      </p>
      {!clusterState.isPbft && <Routing {...{ clusterState, route, setRoute }} />}
      <CommandRow
        label="Write"
        words={put}
        run={run}
        isReady={canChange && text !== undefined}
        {...(warning && { question: `${warning} Write anyway?` })}
      />
      <CommandRow label="Read" words={get} run={run} isReady={key !== ''} />
      <CommandRow label="Delete" words={del} run={run} isReady={canChange} question="Delete it?" />
    </>
  );
}

/** The value for a new key stays while its name is corrected, but is never offered for an existing key. */
function chooseDraft(draft: Draft | null, key: string, read: KeyListing | null): Draft | null {
  return draft?.key === key || (draft?.version === 0 && read?.rows?.length === 0) ? draft : null;
}

function buildCommands(
  key: string,
  text: string | undefined,
  read: KeyListing | null,
  { via, level }: Route,
) {
  const route = [
    ...(via === '' ? [] : ['--via', via]),
    ...(level === 'quorum' ? [] : ['--consistency', level]),
  ];
  // Writes at `one` can have neither a condition nor a TTL.
  const rows = level === 'one' ? undefined : read?.rows;
  const { version = 0, expiresAt = null } = rows?.[0] ?? {};
  const condition = rows ? ['--if-version', `${version}`] : [];
  const leftMs = Math.min(limits.ttlMsMax, Math.max(1, (expiresAt ?? 0) - Date.now()));
  const ttl = expiresAt === null ? [] : ['--ttl', `${Math.ceil(leftMs / 1000)}s`];
  return {
    // Without a value, a copied command asks for one instead of emptying the key.
    put: orderWords('put', text === undefined ? [key] : [key, text], [
      ...route,
      ...condition,
      ...ttl,
    ]),
    get: orderWords('get', [key], route),
    del: orderWords('del', [key], [...route, ...condition]),
  };
}

/** After `--`, a key or value that begins with a dash is not taken for a flag. */
function orderWords(verb: string, args: readonly string[], flags: readonly string[]): string[] {
  return args.some((word) => /^-\D/.test(word))
    ? [verb, ...flags, '--', ...args]
    : [verb, ...args, ...flags];
}

/** Says what a write would replace although the form does not show it. Returns '' if there is nothing. */
function describeLoss({ rows, error }: KeyListing, draft: Draft | null, { level }: Route): string {
  if (error !== undefined)
    return 'The value could not be read, so Write may replace one and its TTL.';
  const row = rows?.[0];
  if (row === undefined) return draft?.version ? 'The key was deleted while you edited it.' : '';
  const losses: string[] = [];
  if (row.text === undefined) losses.push(`Write replaces ${row.description}.`);
  else if (draft !== null && draft.version !== row.version)
    losses.push(`The key now holds "${shortText(row.text, 30)}".`);
  if (level === 'one' && row.expiresAt !== null) losses.push('A write at one removes the TTL.');
  return losses.join(' ');
}

function choosePlaceholder(read: KeyListing | null, text: string | undefined): string {
  if (read === null) return 'loading…';
  if (text === '') return 'empty';
  return (
    read.error ?? (read.rows?.length ? 'cannot be edited here; type to replace it' : 'new value')
  );
}

function chooseHint(read: KeyListing | null, text: string | undefined, { level }: Route): string {
  if (text === '-') return 'Write stores a dash. In a terminal, - reads stdin instead.';
  if (read?.rows === undefined) return '';
  if (level === 'one') return 'At one, Write does not check for a newer value.';
  const [row] = read.rows;
  return row ? `Version ${row.version}, ${row.description}.` : 'This key does not exist.';
}

/** The node and the level. A PBFT cluster has no such choice, because its clients ask all nodes. */
function Routing(props: {
  readonly clusterState: ClusterState;
  readonly route: Route;
  readonly setRoute: (route: Route) => void;
}) {
  const { clusterState, route, setRoute } = props;
  const levels = consistencies.filter((level) => !clusterState.isEtcd || level !== 'all');
  return (
    <div class="field routing">
      <label for="via">Via</label>
      <select
        id="via"
        value={route.via}
        onChange={({ currentTarget }) => setRoute({ ...route, via: currentTarget.value })}
      >
        <option value="">any node</option>
        {clusterState.sortedNodes.map(({ name }) => (
          <option key={name}>{name}</option>
        ))}
      </select>
      <label for="level">Consistency</label>
      <select
        id="level"
        value={route.level}
        onChange={({ currentTarget }) => setRoute({ ...route, level: currentTarget.value })}
      >
        {levels.map((level) => (
          <option key={level}>{level}</option>
        ))}
      </select>
    </div>
  );
}
