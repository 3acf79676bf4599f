// The table of keys, with its prefix search and its pages. If the stored keys are not known, as in a recorded
// run or an outage, it lists the keys that the events mention.

import { formatTimeLeft, type ListedKey } from '../../../../core/model/key-listing.ts';
import { shortText } from '../../../../timeline/replica-event.ts';
import type { State } from '../state/shown-state.ts';
import type { KeyPages } from './key-queries.ts';
import { shownKey } from './replicas.tsx';

const cellLengthMax = 200;

export function KeyTable(props: {
  readonly state: State;
  readonly pages: KeyPages;
  readonly used: readonly string[];
}) {
  const { state, pages, used } = props;
  const { isPresent, isCurrent, listing, prefix, cursors } = pages;
  const { rows, error } = isPresent ? listing : {};
  const isLoading = isPresent && !isCurrent;
  const isPaged = rows !== undefined || error !== undefined;
  const keys = rows?.map(({ key }) => key) ?? used;
  return (
    <>
      <div class="field key-search">
        <label for="prefix">Prefix</label>
        <input
          id="prefix"
          value={prefix}
          placeholder="all keys"
          autocomplete="off"
          spellcheck={false}
          onInput={({ currentTarget }) => pages.search(currentTarget.value)}
        />
        {isPaged && <Pager pages={pages} />}
      </div>
      <div
        class={isPaged ? 'key-rows is-paged' : 'key-rows'}
        style={{ '--rows': pages.limit }}
        aria-busy={isLoading}
      >
        {error !== undefined && <p role="alert">Could not list the keys: {error}</p>}
        {keys.length > 0 && <Rows state={state} keys={keys} rows={rows} />}
        {isLoading && !isPaged && <p class="hint">Loading…</p>}
        {keys.length === 0 && !isLoading && error === undefined && (
          <p class="hint">
            No {rows === undefined ? 'recently used ' : cursors.length > 0 && 'more '}keys
            {prefix !== '' && ' with this prefix'}.
          </p>
        )}
      </div>
    </>
  );
}

function Pager({ pages }: { readonly pages: KeyPages }) {
  const { listing, isCurrent, cursors, turnTo, refresh } = pages;
  const last = listing.rows?.at(-1)?.key ?? '';
  // The buttons stay enabled while a page loads, because a disabled button loses the keyboard focus.
  return (
    <nav aria-label="Pages">
      <button
        type="button"
        aria-label="Previous page"
        disabled={cursors.length === 0}
        onClick={() => turnTo(cursors.slice(0, -1))}
      >
        ‹
      </button>
      <span aria-live="polite">{isCurrent ? `Page ${cursors.length + 1}` : 'Loading'}</span>
      <button
        type="button"
        aria-label="Next page"
        disabled={!listing.hasMore}
        onClick={() => isCurrent && turnTo([...cursors, last])}
      >
        ›
      </button>
      <button type="button" onClick={refresh}>
        Refresh
      </button>
    </nav>
  );
}

function Rows(props: {
  readonly state: State;
  readonly keys: readonly string[];
  readonly rows: readonly ListedKey[] | undefined;
}) {
  const { state, keys, rows } = props;
  const selected = shownKey(state);
  const hasExpiry = !state.eventStore.latest.isPbft;
  const title = rows ? 'Stored keys' : 'Recently used keys';
  return (
    <table class="list" aria-label={title}>
      <thead>
        <tr>
          <th>{rows ? 'Key' : title}</th>
          {rows && <th>Value</th>}
          {rows && <th class="number">Version</th>}
          {rows && hasExpiry && <th class="number">Expires</th>}
        </tr>
      </thead>
      <tbody>
        {keys.map((key, at) => (
          <tr
            key={key}
            onClick={() => {
              state.key = key;
            }}
          >
            <th scope="row" title={shortText(key, cellLengthMax)}>
              <button type="button" aria-pressed={key === selected}>
                {shortText(key, cellLengthMax)}
              </button>
            </th>
            {rows?.[at] && <Cells row={rows[at]} hasExpiry={hasExpiry} />}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Cells({ row, hasExpiry }: { readonly row: ListedKey; readonly hasExpiry: boolean }) {
  const { excerpt, description, version, expiresAt } = row;
  const text = shortText(excerpt ?? description, cellLengthMax);
  return (
    <>
      <td title={text}>{excerpt ? <code>{text}</code> : <i>{text || 'empty'}</i>}</td>
      <td class="number" title={`${version}`}>
        {version}
      </td>
      {hasExpiry && <td class="number">{formatExpiry(expiresAt)}</td>}
    </>
  );
}

function formatExpiry(expiresAt: number | null): string {
  if (expiresAt === null) return 'never';
  return expiresAt > Date.now() ? `in ${formatTimeLeft(expiresAt - Date.now())}` : 'expired';
}
