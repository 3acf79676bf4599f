// What the user has typed and chosen in the Keys tab. It is plain data, so that it can outlast a reload.

import type { KeyListing, KeyRoute, ListedKey } from '../../../../core/model/key-listing.ts';

/** A change of one key that is not yet written. */
export interface Draft {
  readonly key: string;
  /** Missing if the stored value cannot be edited, and only the TTL was typed. */
  readonly text?: string | undefined;
  /** Missing until the user changes it. */
  readonly ttl?: string;
  /** What the form showed when the user began to type; null if it showed no value. */
  readonly base: ListedKey | null;
  /** What the user has written while going on typing. It is no conflict. */
  readonly written?: string | undefined;
}

export class KeyInputs {
  prefix = '';
  /** The last key of each earlier page of the table. */
  cursors: readonly string[] = [];
  route: KeyRoute = { via: '', level: 'quorum' };
  /** Invariant: at most one for each key. */
  drafts: readonly Draft[] = [];
  lastEdited = '';

  /** The value for a new key stays while its name is corrected, but is never offered for an existing key. */
  findDraft(key: string, read: KeyListing | null): Draft | null {
    const own = this.drafts.find((draft) => draft.key === key);
    if (own !== undefined || read?.rows?.length !== 0) return own ?? null;
    return this.drafts.find(({ key, base }) => key === this.lastEdited && base === null) ?? null;
  }

  keep(draft: Draft): void {
    this.drafts = [...this.drafts.filter(({ key }) => key !== draft.key), draft];
    this.lastEdited = draft.key;
  }

  /** The draft was written, or its key deleted. What the user has typed since then stays. */
  onChanged(key: string, sent: Draft | null, written: string | undefined): void {
    this.discard(sent);
    this.drafts = this.drafts.map((draft) => (draft.key === key ? { ...draft, written } : draft));
  }

  /** Does nothing if the user has gone on typing since. */
  discard(draft: Draft | null): void {
    this.drafts = this.drafts.filter((each) => each !== draft);
  }
}
