// The lesson or scenario beside the cluster: its passages up to the moment that is shown, and the buttons
// with which a learner goes on.

import { openingOf, type Passage } from '../../../database/timeline/passage.ts';
import { useEffect, useRef } from './preact.ts';

/** Sends the number of a choice, or another button. */
export type Reply = (clicked: number | 'proceed' | 'check') => Promise<void>;

interface LessonProps {
  readonly passages: readonly Passage[];
  /** null: the lesson is answered elsewhere, or is over. */
  readonly reply: Reply | null;
  /** True if the timeline has later passages. */
  readonly hasMore: boolean;
}

export function LessonPanel({ passages, reply, hasMore }: LessonProps) {
  const story = useRef<HTMLDivElement>(null);
  useEffect(() => showLatest(story.current, reply !== null), [passages.length]);
  const last = passages.at(-1);
  const isAtTask = last?.kind === 'task' || (last?.kind === 'checked' && !last.isSolved);
  return (
    <div class="story" ref={story} aria-live="polite">
      {passages.map((passage, at) => (
        <div key={at} class={`is-${passage.kind}`}>
          <Content passage={passage} reply={passage === last ? reply : null} />
        </div>
      ))}
      {reply !== null && (isAtTask || last?.kind === 'verdict') && (
        <button type="button" class="go" onClick={() => void reply(isAtTask ? 'check' : 'proceed')}>
          {isAtTask ? 'Check my solution' : 'Go on'}
        </button>
      )}
      {hasMore && <p class="hint">The arrow keys ← and → go from event to event.</p>}
    </div>
  );
}

/** A learner reads on from the last click, so what came since then must not scroll away. */
function showLatest(story: HTMLElement | null, isLearning: boolean): void {
  const frame = story?.parentElement;
  if (!story || !frame) return;
  const starts = story.querySelectorAll<HTMLElement>(
    '.is-answer, .is-verdict + div, .is-task, .is-checked',
  );
  const unread = [...starts].at(-1)?.offsetTop ?? 0;
  frame.scrollTop = isLearning ? unread - 12 : frame.scrollHeight;
}

function Content({ passage, reply }: { readonly passage: Passage; readonly reply: Reply | null }) {
  const { text } = passage;
  switch (passage.kind) {
    case 'title':
      return (
        <>
          <h2>{text}</h2>
          <p>{passage.about}</p>
        </>
      );
    case 'prose':
      return <p>{text}</p>;
    case 'step':
      return (
        <>
          <code>{text}</code>
          <p class="hint">{passage.why}</p>
        </>
      );
    case 'question':
      return (
        <>
          <h3>{text}</h3>
          <Choices choices={passage.choices} reply={reply} />
        </>
      );
    case 'answer':
      return <p class="hint">You say: {text}</p>;
    case 'verdict':
      return (
        <>
          <h3
            class={passage.isRight === false ? 'wrong' : 'right'}
          >{`${openingOf(passage)} ${text}`}</h3>
          <p>{passage.why}</p>
          {passage.read !== '' && <p class="hint">Read: {passage.read}</p>}
        </>
      );
    case 'task':
      return (
        <>
          <h3>Your task</h3>
          <p>{text}</p>
          <p class="hint">These commands help, in another terminal:</p>
          <pre>{[...passage.tools, passage.check].join('\n')}</pre>
        </>
      );
    case 'checked':
      return (
        <>
          <h3 class={passage.isSolved ? 'right' : 'wrong'}>{openingOf(passage)}</h3>
          <p>{text}</p>
          <pre>{passage.command}</pre>
        </>
      );
  }
}

function Choices(props: { readonly choices: readonly string[]; readonly reply: Reply | null }) {
  const { choices, reply } = props;
  return (
    <ol>
      {choices.map((choice, at) => (
        <li key={choice}>
          <button type="button" disabled={reply === null} onClick={() => void reply?.(at + 1)}>
            <b>{at + 1}</b> {choice}
          </button>
        </li>
      ))}
    </ol>
  );
}
