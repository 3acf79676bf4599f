// The values of a replica's view as text, so that the view can be written as JSON.

import type {
  Excerpt,
  ReplicaState,
  ReplicaView,
  TextValue,
} from '../../core/model/replica-view.ts';

export function replicaStateOf(view: ReplicaView<Excerpt>): ReplicaState {
  return {
    ...withText(view),
    siblings: view.siblings.map(withText),
    unmerged: view.unmerged.map(withText),
    log: view.log?.map(withText) ?? null,
  };
}

function withText<Part extends Excerpt>(part: Part): Omit<Part, 'value'> & TextValue {
  const { value, bytes } = part;
  if (value === null) return { ...part, value };
  const isTruncated = value.length < bytes;
  return { ...part, ...decode(value, isTruncated), ...(isTruncated && { truncated: true }) };
}

function decode(value: Uint8Array, isTruncated: boolean): Pick<TextValue, 'value' | 'encoding'> {
  const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
  try {
    // In stream mode, the decoder omits a last character that the truncation has cut in half.
    return { value: decoder.decode(value, { stream: isTruncated }) };
  } catch {
    return { value: Buffer.from(value).toString('base64'), encoding: 'base64' };
  }
}
