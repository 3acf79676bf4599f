// The form that writes, reads and deletes the selected key. It reads at the chosen level and node. A change
// names the version that the form has read, and a write keeps the expiry unless another TTL is typed. The
// user must confirm a write that replaces what the form has not shown.

import {
  type KeyListing,
  type KeyRoute,
  type ListedKey,
  requestBytesMax,
} from '../../../../core/model/key-listing.ts';
import { limits } from '../../../../core/model/limits.ts';
import { type Consistency, consistencies } from '../../../../core/model/operation.ts';
import type { ClusterState } from '../../../../timeline/cluster-state.ts';
import { shortText } from '../../../../timeline/replica-event.ts';
import { useMemo } from '../preact.ts';
import type { Draft, KeyInputs } from '../state/key-inputs.ts';
import type { State } from '../state/shown-state.ts';
import { CommandRow, commandOf, type Result, type RunCommand } from './commands.tsx';
import { type KeyPages, useListing, useRetry } from './key-queries.ts';
import { shownKey } from './replicas.tsx';

/** What the form shows of a key: the stored value, with the user's changes on top. */
interface Edit extends KeyRoute {
  readonly key: string;
  /** Null until the key is read. */
  readonly read: KeyListing | null;
  readonly row: ListedKey | undefined;
  readonly draft: Draft | null;
  readonly text: string | undefined;
  readonly ttl: string;
}

/** Reading one key is cheap, so the form waits only briefly for another keystroke. */
const delayMs = 80;

export function KeyForm(props: {
  readonly state: State;
  readonly clusterState: ClusterState;
  readonly pages: KeyPages;
  readonly run: RunCommand | null;
}) {
  const { state, clusterState, pages, run } = props;
  const { keyInputs } = state;
  const edit = useEdit(state, pages);
  const { key, read, row, draft, text, ttl, level } = edit;
  const change = (typed: Pick<Draft, 'text' | 'ttl'>): void =>
    keyInputs.keep({ text, base: row ?? null, ...draft, ...typed, key });
  const select = (): void => {
    state.key = key;
  };
  const onResult = (result: Result, [verb]: readonly string[]): Result => {
    if (!result.isFailed && verb !== 'get') keyInputs.onChanged(key, draft, text);
    pages.refresh();
    return result;
  };
  const obstacle = useMemo(() => findObstacle(edit, clusterState), [key, text, level]);
  return (
    <>
      <div class="field">
        <label for="value">Value</label>
        <textarea
          id="value"
          value={text ?? ''}
          placeholder={state.key !== '' ? choosePlaceholder(edit) : 'select a key to edit it'}
          aria-describedby="key-note"
          spellcheck={false}
          disabled={key === ''}
          onFocus={select}
          onInput={({ currentTarget }) => change({ text: currentTarget.value })}
        />
      </div>
      <div class="key-note">
        <p id="key-note" class="hint" aria-live="polite">
          {obstacle || describeLoss(edit) || chooseHint(edit)}
        </p>
        {draft !== null && (
          <button type="button" onClick={() => keyInputs.discard(draft)}>
            Discard
          </button>
        )}
      </div>
      {!clusterState.isPbft && (
        <div class="field routing">
          <Routing clusterState={clusterState} keyInputs={keyInputs} />
          <label for="ttl">TTL</label>
          <input
            id="ttl"
            value={ttl}
            placeholder="none"
            title="For example 30s, 10m or 2h"
            autocomplete="off"
            disabled={key === '' || level === 'one'}
            onFocus={select}
            onInput={({ currentTarget }) => change({ ttl: currentTarget.value })}
          />
        </div>
      )}
      <Commands
        edit={edit}
        run={run && (async (words) => onResult(await run(words), words))}
        canChange={read !== null && obstacle === ''}
      />
    </>
  );
}

function useEdit(state: State, pages: KeyPages): Edit {
  const { keyInputs, eventStore } = state;
  const key = shownKey(state);
  const route: KeyRoute = eventStore.latest.isPbft ? { via: '', level: 'quorum' } : keyInputs.route;
  // Until the user selects a key, the page follows the last write. Reading each such key would be polling.
  const query = state.key !== '' && pages.isPresent ? { key, ...route } : null;
  const { listing, isCurrent } = useListing(query, pages.round, delayMs);
  useRetry(state, listing, pages.refresh);
  const read = isCurrent ? listing : null;
  const row = read?.rows?.[0];
  const draft = keyInputs.findDraft(key, read);
  const ttl = draft?.ttl ?? (row ?? draft?.base)?.ttl ?? '';
  return { ...route, key, read, row, draft, text: draft?.text ?? row?.text, ttl };
}

function Commands(props: {
  readonly edit: Edit;
  readonly run: RunCommand | null;
  readonly canChange: boolean;
}) {
  const { edit, run, canChange } = props;
  const { key, read, row, text } = edit;
  const { put, get, del } = buildCommands(edit);
  const loss = describeLoss(edit);
  return (
    <>
      <CommandRow
        label="Write"
        words={put}
        run={run}
        isReady={canChange && text !== undefined}
        {...(loss && { question: `${loss} Write anyway?` })}
      />
      <CommandRow label="Read" words={get} run={run} isReady={key !== ''} />
      <CommandRow
        label="Delete"
        words={del}
        run={run}
        isReady={canChange && read?.rows?.length !== 0}
        question={row ? `Delete it, with ${row.description}?` : 'Delete it?'}
      />
    </>
  );
}

function buildCommands(edit: Edit) {
  const { key, read, row, text, via, level } = edit;
  const routeVia = (node: string) => [
    ...(node === '' ? [] : ['--via', node]),
    ...(level === 'quorum' ? [] : ['--consistency', level]),
  ];
  // Writes at `one` can have neither a condition nor a TTL. They replace what their node holds, so they go to
  // the node whose value the form shows.
  const isOne = level === 'one';
  const condition = read?.rows && !isOne ? ['--if-version', `${row?.version ?? 0}`] : [];
  const flags = [...routeVia(isOne ? (read?.via ?? via) : via), ...condition];
  const ttl = isOne ? '' : chooseTtl(edit);
  // Without a value, a copied command asks for one instead of emptying the key.
  const args = text === undefined ? [key] : [key, text];
  return {
    put: orderWords('put', args, ttl === '' ? flags : [...flags, '--ttl', ttl]),
    get: orderWords('get', [key], routeVia(via)),
    del: orderWords('del', [key], flags),
  };
}

/** The TTL that keeps the time of the expiry, unless the user has typed one or the key is gone. */
function chooseTtl({ row, draft, ttl }: Edit): string {
  if (draft?.ttl !== undefined || !row?.expiresAt) return ttl.replaceAll(' ', '');
  const leftMs = Math.min(limits.ttlMsMax, Math.max(1, row.expiresAt - Date.now()));
  return `${Math.ceil(leftMs / 1000)}s`;
}

/** After `--`, a key or value that begins with a dash is not taken for a flag. */
function orderWords(verb: string, args: readonly string[], flags: readonly string[]): string[] {
  return args.some((word) => /^-\D/.test(word))
    ? [verb, ...flags, '--', ...args]
    : [verb, ...args, ...flags];
}

/** Room in a request for the flags of a command. */
const flagBytesMax = 512;

/** Says why the key cannot be changed in this way. Returns '' if it can. */
function findObstacle({ key, text, level }: Edit, { isEtcd }: ClusterState): string {
  if (isEtcd && level === 'one') return 'etcd writes only at quorum.';
  if (new Blob([JSON.stringify([key, text])]).size + flagBytesMax <= requestBytesMax) return '';
  const command = commandOf(orderWords('put', [key], []));
  return `This value is too large for the page. Save it in a file, and run ${command} < FILE.`;
}

/** Says what a write would replace although the form does not show it. Returns '' if there is nothing. */
function describeLoss({ read, row, draft, ttl, level }: Edit): string {
  if (read?.error !== undefined)
    return 'The value could not be read, so Write may replace one and its TTL.';
  if (read?.rows === undefined) return '';
  const ttlLoss = level === 'one' && ttl !== '' ? 'A write at one removes the TTL.' : '';
  return [describeChange(row, draft), ttlLoss].filter(Boolean).join(' ');
}

function describeChange(row: ListedKey | undefined, draft: Draft | null): string {
  if (row === undefined) {
    if (!draft?.base) return '';
    // A TTL may have ended early, because the time has jumped.
    const how = draft.base.expiresAt === null ? 'was deleted' : 'expired or was deleted';
    return `The key ${how} while you edited it.`;
  }
  if (row.text === undefined) return `Write replaces ${row.description}.`;
  if (draft === null || draft.base?.text === row.text || draft.written === row.text) return '';
  return `The key now holds "${fromDifference(row.text, draft.base?.text ?? draft.text ?? '')}".`;
}

/** Returns the part of `text` where it begins to differ from `other`. */
function fromDifference(text: string, other: string): string {
  const characters = [...text];
  const others = [...other];
  const at = characters.findIndex((character, index) => character !== others[index]);
  const start = (at === -1 ? characters.length : at) - 15;
  return shortText(start > 0 ? `…${characters.slice(start).join('')}` : text, 60);
}

function choosePlaceholder({ read, row, text }: Edit): string {
  if (read === null) return 'loading…';
  if (text === '') return 'empty';
  return read.error ?? (row ? 'cannot be edited here; type to replace it' : 'new value');
}

function chooseHint({ read, row, text, level }: Edit): string {
  if (text === '-') return 'Write stores a dash. In a terminal, - reads stdin instead.';
  if (read?.rows === undefined) return '';
  if (level === 'one')
    return `Read from ${read.via}. Write does not check for a newer value, and removes any TTL.`;
  return row ? `Version ${row.version}, ${row.description}.` : 'This key does not exist.';
}

/** The node and the level. A PBFT cluster has no such choice, because its clients ask all nodes. */
function Routing(props: { readonly clusterState: ClusterState; readonly keyInputs: KeyInputs }) {
  const { clusterState, keyInputs } = props;
  const { via, level } = keyInputs.route;
  const choose = (part: Partial<KeyRoute>): void => {
    keyInputs.route = { ...keyInputs.route, ...part };
  };
  const levels = consistencies.filter((each) => !clusterState.isEtcd || each !== 'all');
  // A choice stays in its list, even if the cluster no longer offers it.
  const nodes = new Set(['', ...clusterState.sortedNodes.map(({ name }) => name), via]);
  return (
    <>
      <label for="via">Via</label>
      <select
        id="via"
        value={via}
        onChange={({ currentTarget }) => choose({ via: currentTarget.value })}
      >
        {[...nodes].map((name) => (
          <option key={name} value={name}>
            {name || 'any node'}
          </option>
        ))}
      </select>
      <label for="level">Consistency</label>
      <select
        id="level"
        value={level}
        onChange={({ currentTarget }) => choose({ level: currentTarget.value as Consistency })}
      >
        {[...new Set([...levels, level])].map((each) => (
          <option key={each}>{each}</option>
        ))}
      </select>
    </>
  );
}
