// Reads stored keys from the server of the page. Nothing is polled, because a scan sends a request to every
// partition.

import {
  type KeyListing,
  type KeyQuery,
  listedKeysMax,
} from '../../../../core/model/key-listing.ts';
import { errorMessage } from '../../../../foundation/errors.ts';
import { post } from '../connection.ts';
import { useEffect, useState } from '../preact.ts';
import type { KeyInputs } from '../state/key-inputs.ts';
import type { State } from '../state/shown-state.ts';
import { typingMs } from './replicas.tsx';

/** The server reports an outage sooner, so this applies only if the server itself is stuck. */
const timeoutMs = 20_000;

export type KeyPages = ReturnType<typeof useKeyPages>;

/** Reads a page of the table. Stored keys are read only while the present is shown. */
export function useKeyPages(state: State) {
  const { prefix, cursors } = state.keyInputs;
  const [delayMs, setDelayMs] = useState(0);
  const [refreshes, setRefreshes] = useState(0);
  // A jump of the time changes every expiry, but no version.
  const round = refreshes + state.timeJumps;
  const [limit] = useState(countFittingRows);
  const { isPresent } = state;
  const after = cursors.at(-1);
  const query = { prefix, limit, ...(after !== undefined && { after }) };
  const { listing, isCurrent } = useListing(isPresent ? query : null, round, delayMs);
  const refresh = (): void => setRefreshes((last) => last + 1);
  const moveTo = (position: Pick<KeyInputs, 'prefix' | 'cursors'>, waitMs: number): void => {
    Object.assign(state.keyInputs, position);
    setDelayMs(waitMs);
  };
  useRetry(state, listing, refresh);
  return {
    listing,
    isCurrent,
    isPresent,
    prefix,
    cursors,
    limit,
    round,
    search: (text: string) => moveTo({ prefix: text, cursors: [] }, typingMs),
    turnTo: (next: readonly string[]) => moveTo({ prefix, cursors: next }, 0),
    refresh,
  };
}

/** Reads again after an error, once the data is available, so that the error does not outlast an outage. */
export function useRetry({ eventStore }: State, { error }: KeyListing, refresh: () => void): void {
  const health = eventStore.latest.health?.health ?? 'unavailable';
  const shouldRetry = error !== undefined && health !== 'unavailable';
  useEffect(() => {
    if (shouldRetry) refresh();
  }, [shouldRetry, health]);
}

/** Six rows fit above the form on a laptop. A taller window shares its room with the key's activity. */
function countFittingRows(): number {
  const extra = innerWidth < 1200 ? 0 : Math.floor((innerHeight - 680) / 40);
  return Math.min(listedKeysMax, 6 + Math.max(0, extra));
}

/** Sends the query whenever it or `round` changes. Until `isCurrent`, `listing` is the previous response. */
export function useListing(query: KeyQuery | null, round: number, delayMs: number) {
  const name = JSON.stringify([query, round]);
  const [last, setLast] = useState({ name: '', listing: {} as KeyListing });
  useEffect(() => {
    if (query === null) return;
    const outdated = new AbortController();
    const read = async (): Promise<void> => {
      const listing = await fetchListing(query, outdated.signal);
      if (!outdated.signal.aborted) setLast({ name, listing });
    };
    const timer = setTimeout(read, delayMs);
    return () => {
      outdated.abort();
      clearTimeout(timer);
    };
  }, [name]);
  return { listing: last.listing, isCurrent: last.name === name };
}

async function fetchListing(query: KeyQuery, signal: AbortSignal): Promise<KeyListing> {
  try {
    const patience = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
    const body = (await post('/keys', query, patience)) as KeyListing & { json?: { error: Error } };
    return body.json === undefined ? body : { error: body.json.error.message };
  } catch (cause) {
    return { error: errorMessage(cause) };
  }
}
