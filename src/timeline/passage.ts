// The texts that a scenario or lesson shows while it runs, as a sequence of passages. The terminal prints
// passages, and the page shows them beside the cluster.
//
//   title ─► (prose | step)… ─► question ─► answer ─► step… ─► verdict ─► … ─► task ─► checked

export interface TitlePassage {
  readonly kind: 'title';
  readonly of: 'scenario' | 'lesson';
  readonly text: string;
  readonly about: string;
}

export interface StepPassage {
  readonly kind: 'step';
  readonly verb: string;
  /** What was done and what came of it, for example `get cart through node2: milk`. */
  readonly text: string;
  /** An explanation of what the step shows; may be empty. */
  readonly why: string;
  /** The key that the step is about. The page shows its replicas. */
  readonly key?: string | undefined;
}

export interface QuestionPassage {
  readonly kind: 'question';
  readonly text: string;
  readonly choices: readonly string[];
  readonly key?: string | undefined;
  /** True if the proof changes nothing. The replicas then hold the answer, so the page hides them. */
  readonly hidesReplicas?: boolean;
}

export interface VerdictPassage {
  readonly kind: 'verdict';
  /** The correct choice, which the cluster has just demonstrated. */
  readonly text: string;
  /** null: nobody has answered. */
  readonly isRight: boolean | null;
  readonly why: string;
  /** A reference to the section of a paper for further reading. */
  readonly read: string;
}

export interface TaskPassage {
  readonly kind: 'task';
  readonly text: string;
  /** Commands that help, and the one that checks the task, as the learner types them. */
  readonly tools: readonly string[];
  readonly check: string;
  readonly key?: string | undefined;
}

export interface CheckedPassage {
  readonly kind: 'checked';
  readonly isSolved: boolean;
  /** What is missing, or what to do next. */
  readonly text: string;
  readonly command: string;
}

export type Passage =
  | TitlePassage
  | { readonly kind: 'prose'; readonly text: string }
  | StepPassage
  | QuestionPassage
  /** The choice of the learner. */
  | { readonly kind: 'answer'; readonly text: string }
  | VerdictPassage
  | TaskPassage
  | CheckedPassage;

/** Receives each passage. The scenario or lesson waits for the returned promise before it continues. */
export type PassageListener = (passage: Passage) => void | Promise<void>;

/** The words that introduce a verdict, such as `Right.` */
export function openingOf(passage: VerdictPassage | CheckedPassage): string {
  if (passage.kind === 'checked') return passage.isSolved ? 'Solved.' : 'Not yet.';
  if (passage.isRight === null) return 'The answer:';
  return passage.isRight ? 'Right.' : 'Not quite. The answer:';
}
