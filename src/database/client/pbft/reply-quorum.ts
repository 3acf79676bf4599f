// Counts the responses of a PBFT cluster to one request. Of 3f + 1 nodes, f may lie, so a result counts when
// f + 1 nodes have given it: at least one of them is honest.

import { liarsMax } from '../../../core/model/configuration.ts';
import { compareIds, type NodeId, nodeId } from '../../../core/model/ids.ts';
import type { Result } from '../../../core/model/operation.ts';
import type { ReplicaHash } from '../../../core/model/status.ts';
import { result as schema } from '../../../foundation/wire/client-message.ts';
import { codecOf } from '../../../foundation/wire/codec.ts';
import { pack } from '../../../foundation/wire/msgpack.ts';
import type { NodeAnswer } from '../api.ts';

const results = codecOf(schema);
const noNode = nodeId('');

interface NodeReply {
  readonly bytes: Buffer;
  readonly result: Result;
  /** The nodes that gave this response, in the order of arrival. */
  readonly nodes: NodeId[];
}

export class ReplyQuorum {
  readonly #liarsMax: number;
  readonly #answers: NodeReply[] = [];

  constructor(nodes: number) {
    this.#liarsMax = liarsMax(nodes);
  }

  get answered(): readonly NodeId[] {
    return this.#answers.flatMap(({ nodes }) => nodes);
  }

  hasResponded(node: NodeId): boolean {
    return this.#answers.some(({ nodes }) => nodes.includes(node));
  }

  /** Returns the result if it counts now. Further answers of a node are ignored. */
  add(node: NodeId, result: Result): Result | null {
    if (this.hasResponded(node)) return null;
    const bytes = pack(results.write(withNodes(result, { via: noNode, acks: [] })));
    let answer = this.#answers.find((one) => one.bytes.equals(bytes));
    if (answer === undefined) {
      answer = { bytes, result, nodes: [] };
      this.#answers.push(answer);
    }
    const { nodes } = answer;
    nodes.push(node);
    if (nodes.length <= this.#liarsMax) return null;
    return withNodes(result, { via: nodes[0] ?? node, acks: [...nodes].sort(compareIds) });
  }

  /** Describes which nodes gave different responses, or null if all responses are equal. */
  get disagreement(): string | null {
    const [most, ...others] = [...this.#answers].sort((a, b) => b.nodes.length - a.nodes.length);
    if (most === undefined || others.length === 0) return null;
    if (most.nodes.length === 1)
      return `${[...this.answered].sort(compareIds).join(' and ')} gave different responses`;
    const different = others.flatMap(({ nodes }) => nodes);
    return different.length === 1
      ? `${different[0]} gave another response than the others`
      : `${different.join(' and ')} gave other responses than ${most.nodes.join(' and ')}`;
  }
}

/** Replaces `via` and `acks`, which differ even between the responses of honest nodes. */
function withNodes(
  result: Result,
  { via, acks }: { readonly via: NodeId; readonly acks: readonly NodeId[] },
): Result {
  if (result.kind === 'written') return { ...result, via, acks };
  return result.kind === 'read' ? { ...result, via } : result;
}

/** The first difference between replicas, or an empty string. */
export function disagreement(answers: readonly NodeAnswer<readonly ReplicaHash[]>[]): string {
  const seen = new Map<number, { readonly node: string; readonly point: string }>();
  for (const answer of answers) {
    if (!answer.ok) return `${answer.node} did not answer`;
    for (const { group, appliedIndex, hash } of answer.answer) {
      const point = `${appliedIndex}/${hash}`;
      const other = seen.get(group);
      if (other === undefined) seen.set(group, { node: answer.node, point });
      else if (other.point !== point)
        return `replicas of group ${group} differ between ${other.node} and ${answer.node}`;
    }
  }
  return '';
}
