// `dsys check [RUN|FILE|-]`: checks a recorded history, by default the newest run of a workload. Exit
// code 0 for valid, 1 for invalid, 2 for unknown.

import { unknownChoice } from '../src/foundation/did-you-mean.ts';
import { DsysError, usageError } from '../src/foundation/errors.ts';
import { parseExactJson } from '../src/foundation/input/exact-json.ts';
import { bytesIn, formatDuration } from '../src/foundation/units.ts';
import { timelineWithResult } from '../src/harness/explain/checked-timeline.ts';
import { reportOfHistory } from '../src/harness/explain/failure-reports.ts';
import { type FoundHistory, findHistory } from '../src/harness/runs/stored/history-file.ts';
import { invalidHistory } from '../src/harness/runs/stored/run-timeline.ts';
import { saveLastVerdict } from '../src/harness/runs/stored/runs.ts';
import { withWitnessTimes } from '../src/harness/runs/stored/witness-times.ts';
import { type ReportingOutput, withArtifacts } from '../src/ui/cli/artifacts.ts';
import { Args, DsysCommand, Flags, type FlagsOf, type Input } from '../src/ui/cli/command.ts';
import { artifactsFlag, clusterFlag, timeFlag, verboseFlag } from '../src/ui/cli/flags.ts';
import { type CommandResult, verdictCodes } from '../src/ui/cli/output.ts';
import {
  assertIsolation,
  checkLimits,
  isolationFlag,
  levelNames,
} from '../src/ui/cli/runs/checking.ts';
import { pageFlag, writePage } from '../src/ui/cli/viewer.ts';
import { verdictText } from '../src/ui/terminal/text.ts';
import { summaryBeside } from '../src/verification/artifacts/artifacts.ts';
import { type CheckOptions, checkText } from '../src/verification/checkers/check.ts';
import { modelNamed, modelNames } from '../src/verification/checkers/models.ts';
import { resultJson, resultLines } from '../src/verification/checkers/report.ts';
import { type HistoryResult, withFindings } from '../src/verification/checkers/result.ts';

export default class Check extends DsysCommand<typeof Check> {
  static override summary = 'check a recorded history against a consistency model';
  static override group = 'results';
  static override mayBeEmpty = ['--initial'];
  static override args = {
    file: Args.string({
      name: 'RUN',
      ignoreStdin: true,
      description: 'a run of workload or test (default: the newest), a file, or - for stdin',
    }),
  };
  static override flags = {
    ...clusterFlag,
    model: Flags.string({
      description: `model to check (default: chosen from the history): ${modelNames.join(', ')}`,
      helpValue: 'MODEL',
    }),
    isolation: isolationFlag,
    initial: Flags.string({ description: 'initial value of every register, as JSON' }),
    'allow-negative': Flags.boolean({ description: 'bank: allow negative balances' }),
    'allow-unwritten': Flags.boolean({
      allowNo: true,
      description:
        'allow reads of values that the history never wrote (default: after record, only first values)',
    }),
    keyed: Flags.boolean({
      allowNo: true,
      description:
        'values are pairs [key value], or with --no-keyed not (default: decided by the history)',
    }),
    html: pageFlag({ description: 'write a report that a browser can open offline' }),
    ...artifactsFlag,
    ...verboseFlag,
    timeout: timeFlag({ description: 'how long the check may take (default 60s)' }),
    memory: Flags.string({ description: 'memory limit (default 400MB)', helpValue: 'SIZE' }),
  };
  static override completions = { model: modelNames, isolation: levelNames } as const;
  static override examples = [
    '<%= config.bin %> check',
    '<%= config.bin %> check history.jsonl --html report.html',
  ];

  async execute({ flags, args, output }: Input<typeof Check>): Promise<CommandResult> {
    let name = args.file ?? 'the newest run';
    // Include the model in the name of the test case, because the same history may be checked against
    // several.
    const subject = () => [name, flags.model, flags.isolation].filter(Boolean).join(' ');
    return withArtifacts({ title: 'check', subject, flags, output }, async (output) => {
      const startedAt = performance.now();
      const found = await findHistory(args.file ?? null, flags.name);
      name = found.run ?? args.file ?? found.name;
      return check({ found, startedAt }, flags, output);
    });
  }
}

async function check(
  { found, startedAt }: { readonly found: FoundHistory; readonly startedAt: number },
  flags: FlagsOf<typeof Check>,
  output: ReportingOutput,
): Promise<CommandResult> {
  const history = found.run === null ? { ...summaryBeside(found.name), ...found } : found;
  const recorded = flags.model === undefined ? history : flags;
  const options = optionsOf(
    { ...flags, model: recorded.model, isolation: flags.isolation ?? recorded.isolation },
    startedAt,
  );
  const result = checkText(history.text, options);
  if ('kind' in result) throw invalidHistory(history.name, result);
  const elapsedMs = performance.now() - startedAt;
  const timed = history.run === null ? result : withWitnessTimes(result, history.text);
  const checkedRun = withFindings(timed, history);
  const { model, isolation } = options;
  const isAsRecorded = model === history.model && isolation === history.isolation;
  if (history.directory !== null && isAsRecorded)
    saveLastVerdict(history.directory, checkedRun.verdict);
  const checked = { ...history, ...(model && { model }), ...(isolation && { isolation }) };
  if (checkedRun.verdict !== 'valid')
    await output.keep((title) => reportOfHistory(title, checked, checkedRun));
  const title = `${history.name}: ${checkedRun.verdict}`;
  if (flags.html !== undefined)
    await writePage(flags.html, title, timelineWithResult(history, checkedRun));
  return shown(checkedRun, { history, html: flags.html, elapsedMs });
}

function shown(
  result: HistoryResult,
  facts: {
    readonly history: FoundHistory;
    readonly html: string | undefined;
    readonly elapsedMs: number;
  },
): CommandResult {
  const {
    html,
    history: { run, isOpen },
  } = facts;
  return {
    json: {
      ...resultJson(result),
      ...(run === null ? {} : { run }),
      ...(isOpen && { recording: true }),
      ...(html === undefined ? {} : { html }),
    },
    text: (detail) => [
      headline(result, facts),
      ...resultLines(result, detail),
      ...(html === undefined ? [] : [`report: ${html}`]),
    ],
    names: [result.verdict],
    exitCode: verdictCodes[result.verdict],
  };
}

function optionsOf(flags: FlagsOf<typeof Check>, startedAt: number): CheckOptions {
  const endsAt = startedAt + (flags.timeout ?? checkLimits.timeoutMs);
  const { model, isolation, initial } = flags;
  if (model !== undefined && modelNamed(model) === null)
    throw unknownChoice('model', model, modelNames);
  assertIsolation(isolation);
  return {
    ...(model === undefined ? {} : { model }),
    ...(isolation === undefined ? {} : { isolation }),
    ...(initial === undefined ? {} : { initial: parseInitial(initial) }),
    allowNegative: flags['allow-negative'],
    allowUnwritten: flags['allow-unwritten'],
    ...(flags.keyed === undefined ? {} : { isKeyed: flags.keyed }),
    budget: {
      memoryBytesMax: parseMemory(flags.memory),
      isOver: () => performance.now() > endsAt,
    },
  };
}

function parseInitial(text: string): (CheckOptions['initial'] & {}) | null {
  try {
    return parseExactJson(text) as (CheckOptions['initial'] & {}) | null;
  } catch (cause) {
    throw new DsysError({
      code: 'usage',
      message: `--initial must be a JSON value, not ${text}`,
      hint: 'use 0, null, or a quoted string such as \'"a"\'',
      cause,
    });
  }
}

function parseMemory(text: string | undefined): number {
  if (text === undefined) return checkLimits.memoryBytes;
  const bytes = bytesIn(text.trim().toUpperCase().replace('IB', 'iB'));
  if (bytes > 0 && /b/i.test(text)) return bytes;
  throw usageError(
    `${JSON.stringify(text)} is not a valid size`,
    'use a number with a unit, such as 500MB or 2GB',
  );
}

function headline(
  result: HistoryResult,
  { history, elapsedMs }: { readonly history: FoundHistory; readonly elapsedMs: number },
): string {
  const { verdict, model, evidence } = result;
  const { run, isOpen, name } = history;
  const where = isOpen ? `${name}, ` : run === null ? '' : `run ${run}, `;
  const facts = `${where}${model}, ${evidence.operations} operations, ${formatDuration(elapsedMs)}`;
  return `${verdictText(verdict)}  ${facts}`;
}
