// `dsys explain`: collects what is known of a key, and explains it.

import { type Cluster, kindOf } from '../../cluster/cluster.ts';
import { withConnection } from '../../cluster/connection.ts';
import { readFailures } from '../../cluster/status/failed-operations.ts';
import type { Db, ReadResult } from '../../database/client/api.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { ignoreFailure } from '../../foundation/errors.ts';
import { shortened } from '../../foundation/phrases.ts';
import { groupOfKey } from '../../foundation/wire/key-hash.ts';
import type { TimelineEvent } from '../../timeline/event.ts';
import { explainElection } from '../../timeline/explain/election.ts';
import { type Explanation, explainFailure, explainKey } from '../../timeline/explain/explain.ts';
import type { FailedOperation, KeyFacts } from '../../timeline/explain/steps.ts';
import { pastEventsOf } from './timelines.ts';

const readMs = 500;

function onClockOf(events: readonly TimelineEvent[], failed: FailedOperation): FailedOperation {
  const opening = events.find((event) => event.kind === 'opening');
  const epochMs = opening?.epochMs ?? 0;
  return { ...failed, began: failed.began - epochMs, ended: failed.ended - epochMs };
}

/**
 * `subject` is the id of a failed operation, a key, or a node, which may be given as `leader`. For a node,
 * this explains the last election that it won. A key takes precedence over a node with the same name.
 */
export async function explain(cluster: Cluster, subject: string): Promise<Explanation> {
  expectCapability(kindOf(cluster), 'memory');
  const stored = readFailures(cluster.paths).find(({ id }) => id === subject);
  const events = await pastEventsOf(cluster);
  const failed = stored && onClockOf(events, stored);
  return withConnection(cluster, async (db) => {
    const facts = await factsOf(db, cluster, failed?.key ?? subject);
    if (failed !== undefined) return explainFailure(failed, facts, events);
    const election = facts.version === null ? explainElection(subject, events) : null;
    return election ?? explainKey(facts, events);
  });
}

async function factsOf(db: Db, cluster: Cluster, key: string): Promise<KeyFacts> {
  const partition = groupOfKey(key, cluster.file.settings.partitions);
  const options = { timeoutMs: readMs };
  const [topology, read, conflicts] = await Promise.all([
    db.topology(options),
    readKey(db, key),
    db.conflicts({ key, ...options }).catch(() => []),
  ]);
  return {
    key,
    partition,
    replicas: topology.groups[partition]?.replicas ?? [],
    version: read?.version?.index ?? null,
    isRead: read !== null,
    conflicts: conflicts.map(({ winner, loser }) => ({
      winner: valueWords(winner.text),
      loser: valueWords(loser.text),
    })),
  };
}

/** Reads the key at `quorum`, or else at `one`. Returns null if no replica responds. */
async function readKey(db: Db, key: string): Promise<ReadResult | null> {
  for (const consistency of ['quorum', 'one'] as const) {
    const read = await db.get(key, { consistency, timeoutMs: readMs }).catch(ignoreFailure);
    if (read !== null) return read;
  }
  return null;
}

const shownMax = 40;

function valueWords(text: string | null): string {
  if (text === null) return 'a deletion or binary value';
  return JSON.stringify(shortened(text, shownMax));
}
