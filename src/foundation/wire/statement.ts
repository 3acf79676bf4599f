// What the nodes of a PBFT cluster sign.

import type {
  Checkpoint,
  Digest,
  NewView,
  PbftVote,
  Signature,
  Signed,
  Statement,
  ViewChange,
} from '../../core/model/statement.ts';
import {
  bytes,
  count,
  index,
  type Kinds,
  list,
  listMax,
  matching,
  membersMax,
  node,
  nullable,
  type Schema,
  struct,
  term,
  union,
  withDefault,
} from './schema.ts';

export const digest = matching<Digest>(/^[0-9a-f]{64}$/, '64 hexadecimal digits');

const signatures = list(struct<Signature>({ node, bytes: bytes(64) }), membersMax);

const signed = <Made extends Statement>(statement: Schema<Made>): Schema<Signed<Made>> =>
  struct<Signed<Made>>({ statement, signatures } as never);

const voteFields = { view: term, sequence: index, digest };

const votes: Kinds<PbftVote> = { prepare: [1, voteFields], commit: [2, voteFields] };

const checkpoints: Kinds<Checkpoint> = {
  checkpoint: [3, { sequence: index, digest, rows: withDefault(count, 0) }],
};

export const signedVote = signed(union<PbftVote>(votes));

export const signedCheckpoint = signed(union<Checkpoint>(checkpoints));

const viewChanges: Kinds<ViewChange> = {
  'view-change': [
    4,
    { view: term, stable: nullable(signedCheckpoint), prepared: list(signedVote, listMax) },
  ],
};

export const signedViewChange = signed(union<ViewChange>(viewChanges));

const newViews: Kinds<NewView> = {
  'new-view': [
    5,
    { view: term, changes: list(signedViewChange, membersMax), votes: list(signedVote, listMax) },
  ],
};

export const signedNewView = signed(union<NewView>(newViews));

export const anyStatement = union<Statement>({
  ...votes,
  ...checkpoints,
  ...viewChanges,
  ...newViews,
});
