// `dsys doctor`: checks this machine and suggests fixes. Exit code 1 if a check fails.

import { adviceText } from '../src/foundation/errors.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import type { CheckResult } from '../src/harness/inspection/doctor.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import type { Palette } from '../src/ui/terminal/text.ts';

export default class Doctor extends DsysCommand<typeof Doctor> {
  static override summary = 'check this machine';
  static override group = 'more';
  static override examples = ['<%= config.bin %> doctor'];

  async execute(_input: Input<typeof Doctor>): Promise<CommandResult> {
    const { runDoctor } = await import('../src/harness/inspection/doctor.ts');
    const { paletteFor } = await import('../src/ui/terminal/text.ts');
    const checks = await runDoctor();
    const failed = checks.filter((check) => check.verdict === 'fail');
    return {
      json: {
        ok: failed.length === 0,
        checks: checks.map((check) => ({ ...check, fix: adviceText(check.fix) })),
      },
      text: () => checks.flatMap((check) => checkLine(check, paletteFor(process.stdout))),
      names: failed.map((check) => check.name),
      exitCode: failed.length === 0 ? 0 : 1,
    };
  }
}

function checkLine(check: CheckResult, { green, yellow, red }: Palette): string[] {
  const mark = { ok: green('✔'), warn: yellow('!'), fail: red('✖') }[check.verdict];
  const line = `${mark} ${check.name.padEnd(22)} ${check.found}`;
  return check.fix === '' ? [line] : [line, `  → ${formatAdvice(check.fix)}`];
}
