// The lesson or scenario beside the cluster: its passages up to the moment that is shown, and the buttons
// with which a learner goes on.

import { openingOf, type Passage } from '../../../../timeline/passage.ts';
import { useEffect, useRef, useState } from '../preact.ts';

/** Sends the number of a choice, or another button. */
export type Reply = (clicked: number | 'proceed' | 'check' | 'next') => Promise<void>;

interface LessonProps {
  readonly passages: readonly Passage[];
  /** Sends the learner's click. Null if the lesson is answered elsewhere, or is over. */
  readonly reply: Reply | null;
  /** True if the timeline has later passages. */
  readonly hasMore: boolean;
}

export function LessonPanel({ passages, reply, hasMore }: LessonProps) {
  const story = useRef<HTMLDivElement>(null);
  useEffect(() => showLatest(story.current, reply !== null), [passages.length]);
  const last = passages.at(-1);
  const isAtTask = last?.kind === 'task' || (last?.kind === 'checked' && !last.isSolved);
  const isSolved = passages.some((passage) => passage.kind === 'checked' && passage.isSolved);
  return (
    <div class="story" ref={story} aria-live="polite">
      {passages.map((passage, at) => (
        <div key={at} class={`is-${passage.kind}`}>
          <Content
            passage={passage}
            reply={passage === last ? reply : null}
            marks={marksOf(passages, at)}
          />
        </div>
      ))}
      {reply !== null && (isAtTask || last?.kind === 'verdict') && (
        <button type="button" class="go" onClick={() => void reply(isAtTask ? 'check' : 'proceed')}>
          {isAtTask ? 'Check my solution' : 'Go on'}
        </button>
      )}
      {reply !== null && isSolved && <NextLesson reply={reply} />}
      {hasMore && <p class="hint">The arrow keys ← and → go from event to event.</p>}
    </div>
  );
}

/**
 * The button for the next lesson. It reloads the page once the server has that lesson at the same address.
 */
function NextLesson({ reply }: { readonly reply: Reply }) {
  const [isStarting, setStarting] = useState(false);
  const start = async (): Promise<void> => {
    setStarting(true);
    await reply('next');
    location.reload();
  };
  return (
    <button type="button" class="go" disabled={isStarting} onClick={() => void start()}>
      {isStarting ? 'Starting its cluster…' : 'Next lesson'}
    </button>
  );
}

/** The texts of the chosen and the right answer, as far as the visible passages reveal them. */
interface Marks {
  readonly chosen?: string | undefined;
  readonly right?: string | undefined;
}

function marksOf(passages: readonly Passage[], at: number): Marks {
  if (passages[at]?.kind !== 'question') return {};
  const end = passages.findIndex(({ kind }, later) => later > at && kind === 'question');
  const after = passages.slice(at, end === -1 ? undefined : end);
  const textOf = (wanted: Passage['kind']) => after.find(({ kind }) => kind === wanted)?.text;
  return { chosen: textOf('answer'), right: textOf('verdict') };
}

/**
 * Scrolls to the newest text. In an interactive lesson, it scrolls only to the first passage after the
 * learner's last click, so that nothing unread leaves the view.
 */
function showLatest(story: HTMLElement | null, isLearning: boolean): void {
  const frame = story?.parentElement;
  if (!story || !frame) return;
  const starts = story.querySelectorAll<HTMLElement>(
    '.is-answer, .is-verdict + div, .is-task, .is-checked',
  );
  const unread = [...starts].at(-1)?.offsetTop ?? 0;
  frame.scrollTop = isLearning ? unread - 12 : frame.scrollHeight;
}

function Content(props: {
  readonly passage: Passage;
  readonly reply: Reply | null;
  readonly marks: Marks;
}) {
  const { passage, reply, marks } = props;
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
          <Choices choices={passage.choices} reply={reply} marks={marks} />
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
          <p class="hint">
            {reply === null
              ? 'These commands help, in another terminal:'
              : 'These commands help. Run them in another terminal, or use the buttons in the other tabs.'}
          </p>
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

function Choices(props: {
  readonly choices: readonly string[];
  readonly reply: Reply | null;
  readonly marks: Marks;
}) {
  const { choices, reply, marks } = props;
  return (
    <ol>
      {choices.map((choice, at) => (
        <li key={choice}>
          <button
            type="button"
            class={classOf(choice, marks)}
            disabled={reply === null}
            onClick={() => void reply?.(at + 1)}
          >
            <b>{at + 1}</b> {choice}
            <small>
              {choice === marks.chosen && <span>your answer</span>}
              {choice === marks.right && <span>✓ right</span>}
            </small>
          </button>
        </li>
      ))}
    </ol>
  );
}

function classOf(choice: string, { chosen, right }: Marks): string {
  if (choice === right) return 'is-right';
  if (choice !== chosen) return '';
  return right === undefined ? 'is-chosen' : 'is-wrong';
}
