// Interactive questions. The only file that imports `inquirer`, which is loaded on first use.

import { advice, type Command, DsysError, usageError } from '../../foundation/errors.ts';

/** True if stdin and stderr are terminals. */
export function canAsk(): boolean {
  return process.stdin.isTTY === true && process.stderr.isTTY === true;
}

/**
 * Asks again while `problemOf` returns a text, which is shown. Rejects with `interrupted` after Ctrl-C, or
 * when `signal` aborts.
 */
export async function askText(
  message: string,
  signal?: AbortSignal,
  problemOf?: (text: string) => string | null,
): Promise<string> {
  return ask(async (inquirer) => {
    const validate = (text: string) => problemOf?.(text) ?? true;
    const theme = { validationFailureMode: 'clear' } as const;
    const answers = await inquirer.prompt([
      { type: 'input', name: 'text', message, validate, theme },
    ]);
    return String(answers.text);
  }, signal);
}

/** Asks a yes-or-no question. The default answer is no. */
export async function askYes(message: string): Promise<boolean> {
  return ask(async (inquirer) => {
    const question = { type: 'confirm', name: 'yes', message, default: false } as const;
    const answers = await inquirer.prompt([question]);
    return answers.yes === true;
  });
}

type Inquirer = typeof import('inquirer').default;
type PromptOnly = Pick<ReturnType<Inquirer['createPromptModule']>, never> & {
  prompt: ReturnType<Inquirer['createPromptModule']>;
};

async function ask<Answer>(
  question: (inquirer: PromptOnly) => Promise<Answer>,
  signal?: AbortSignal,
): Promise<Answer> {
  const { default: inquirer } = await import('inquirer');
  try {
    const context = { output: process.stderr, ...(signal && { signal }) };
    return await question({ prompt: inquirer.createPromptModule(context) });
  } catch (cause) {
    if (cause instanceof Error && ['ExitPromptError', 'AbortPromptError'].includes(cause.name))
      throw interrupted();
    throw cause;
  }
}

function interrupted(): DsysError {
  return new DsysError({ code: 'interrupted', message: 'interrupted; nothing was changed' });
}

/** Asks for confirmation before irreversible operations. Rejects unless the user answers yes. */
export async function confirmOrRefuse(question: string, command: Command): Promise<void> {
  if (!canAsk()) {
    throw usageError(
      `this is not a terminal, so dsys cannot ask: ${question}`,
      advice`confirm in the command: ${command}`,
    );
  }
  if (await askYes(question)) return;
  throw new DsysError({ code: 'declined', message: 'nothing was changed' });
}
