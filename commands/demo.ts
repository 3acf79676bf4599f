// `dsys demo`: runs a short demonstration on a temporary cluster.

import type { DemoStep } from '../src/cluster/lifecycle/demo.ts';
import { advice, dsys } from '../src/foundation/errors.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { timeFlag } from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

const defaultTimeoutMs = 30_000;

export default class Demo extends DsysCommand<typeof Demo> {
  static override summary = 'show a cluster surviving the loss of its leader';
  static override group = 'more';
  static override flags = {
    timeout: timeFlag({ description: 'limit for the start (default 30s)' }),
  };
  static override examples = ['<%= config.bin %> demo'];

  async execute({ flags, output }: Input<typeof Demo>): Promise<CommandResult> {
    const { runDemo } = await import('../src/cluster/lifecycle/demo.ts');
    const steps: DemoStep[] = [];
    const report = (step: DemoStep): void => {
      steps.push(step);
      if (!output.json && !output.quiet) output.line(step.text);
    };
    const timeoutMs = flags.timeout ?? defaultTimeoutMs;
    await interruptible((signal) => runDemo({ report, limit: { timeoutMs, signal } }));
    const next = [
      advice`  learn how it works  ${dsys`learn`}`,
      advice`  start your own      ${dsys`up --nodes 3`}`,
    ];
    return { json: { outcome: 'ok', steps }, text: () => next.map(formatAdvice), names: [] };
  }
}
