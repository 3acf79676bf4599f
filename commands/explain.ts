// `dsys explain KEY|OPERATION`: what happened to a key, or why an operation failed.

import { openCluster } from '../src/cluster/cluster.ts';
import { wrapWords } from '../src/foundation/wrapping.ts';
import type { Explanation } from '../src/timeline/explain/explain.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { clusterFlag, quietFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { oneLine } from '../src/ui/terminal/text.ts';

export default class Explain extends DsysCommand<typeof Explain> {
  static override summary = 'explain a key, a failed operation or run, or an election';
  static override description =
    'The error message of a failed operation ends with its id. Nodes remember only their latest steps.';
  static override group = 'look';
  static override args = {
    subject: Args.string({
      required: true,
      ignoreStdin: true,
      description: 'a key, the id of a failed operation, a node, leader, a failed RUN, or RUN:LINE',
    }),
  };
  static override flags = {
    ...clusterFlag,
    ...quietFlag('print only the sentences, without the diagram'),
    mermaid: Flags.boolean({ description: 'print only a Mermaid sequence diagram' }),
  };
  static override examples = [
    '<%= config.bin %> explain user:1001',
    '<%= config.bin %> explain put-402f02',
    '<%= config.bin %> explain leader',
    '<%= config.bin %> explain 3-broadcast',
  ];

  async execute({ args, flags }: Input<typeof Explain>): Promise<CommandResult> {
    const found = await explanationOf(args.subject, flags.name);
    const { steps, began } = found;
    const sentences = found.sentences.map(oneLine);
    return {
      json: {
        subject: args.subject,
        sentences,
        steps: steps.map((step) => ({ ...step, t: step.t - (began ?? step.t) })),
      },
      text: async () => {
        const { mermaidLines } = await import('../src/ui/terminal/sequence-diagram.ts');
        if (flags.mermaid) return mermaidLines(found).map(oneLine);
        const { sequenceLines } = await import('../src/ui/terminal/sequence-diagram.ts');
        const width = Math.min(process.stdout.columns || 80, 120);
        const diagram = sequenceLines(found, width).map(oneLine);
        return [...sentences.map(wrapped), ...(diagram.length === 0 ? [] : ['', ...diagram])];
      },
      names: sentences,
    };
  }
}

async function explanationOf(subject: string, name: string | undefined): Promise<Explanation> {
  const { explainRun } = await import('../src/harness/explain/explain.ts');
  const { explain } = await import('../src/harness/inspection/explain-key.ts');
  return (await explainRun(subject, name)) ?? explain(await openCluster(name), subject);
}

/** Wraps a sentence for a terminal. Other programs get one sentence per line. */
function wrapped(sentence: string): string {
  const { isTTY, columns } = process.stdout;
  if (!isTTY) return sentence;
  return wrapWords(sentence, { width: Math.min(columns || 80, 80), indent: '  ' });
}
