// `dsys run --requests`: its flags, and the report of its search.

import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { temporaryName } from '../../../cluster/lifecycle/temporary-cluster.ts';
import { type DsysError, exitCodes } from '../../../foundation/errors.ts';
import { count } from '../../../foundation/phrases.ts';
import { partsOfCluster } from '../../../harness/explain/failure-reports.ts';
import type { LiveFailure } from '../../../harness/requests/failures.ts';
import { type LiveResult, searchLive } from '../../../harness/requests/requests.ts';
import { parseCommandFlag } from '../../../harness/servers/command-line.ts';
import type { ServerConfig } from '../../../harness/servers/config-file.ts';
import { collectLists, type PathConfig } from '../../../harness/servers/path-config.ts';
import { type FailureReport, writeArtifacts } from '../../../verification/artifacts/artifacts.ts';
import { isUndecided } from '../../../verification/requests/plans/survey.ts';
import { formatSummary, wrap } from '../../../verification/requests/report/summary.ts';
import { indentAdvice } from '../../../verification/trace/finding-story.ts';
import { verdictText } from '../../terminal/text.ts';
import type { ReportingOutput } from '../artifacts.ts';
import { Flags } from '../command.ts';
import { withProgress } from '../interrupt.ts';
import { type CommandResult, verdictCodes } from '../output.ts';

const listFlag = (helpValue: string, description: string) =>
  Flags.string({
    description: `${description}; can be repeated`,
    helpValue,
    multiple: true,
    multipleNonGreedy: true,
  });

export const requestsFlags = {
  requests: Flags.string({
    description:
      'a happy path, which sends HTTP requests to $URL; each is then raced and disturbed',
    helpValue: 'COMMAND',
  }),
  accept: listFlag('ID', 'a finding that does not fail the run'),
  'fail-on-warnings': Flags.boolean({
    description: 'fail on a warning that is not accepted',
  }),
  bail: Flags.boolean({ description: 'stop at the first confirmed failure' }),
  ignore: listFlag('TABLE', 'a table or column that is not compared'),
  'at-least-once': listFlag('TABLE', 'a table that may get further rows'),
  except: listFlag("'POST /PATH'", 'a request that is not disturbed'),
  idempotent: listFlag("'POST /PATH'", 'a request that must take effect only once'),
  allow: listFlag('HOST:PORT', 'a real server to which the application may connect'),
  'allow-real-calls': Flags.boolean({
    description: 'start even where dsys cannot refuse the calls to other servers',
  }),
};

type Optional<Values> = { readonly [Name in keyof Values]: Values[Name] | undefined };
type Switch = 'fail-on-warnings' | 'bail' | 'allow-real-calls';
type RequestsFlags = Optional<
  Record<Exclude<keyof typeof requestsFlags, 'requests' | Switch>, readonly string[]> &
    Record<Switch, boolean> &
    Record<'requests' | 'name', string> &
    Record<'settle' | 'duration' | 'timeout' | 'base-port', number>
>;

/** The lists of the flags are added to those of the file. Returns null if neither has a path. */
export function mergePath(
  { requests: file }: ServerConfig,
  flags: RequestsFlags,
): PathConfig | null {
  const command =
    flags.requests === undefined
      ? (file?.command ?? [])
      : parseCommandFlag('--requests', flags.requests);
  if (command.length === 0) return null;
  const given = { ...flags, atLeastOnce: flags['at-least-once'] };
  return {
    ...collectLists((key) => [...(file?.[key] ?? []), ...(given[key] ?? [])]),
    command,
    allowsRealCalls: flags['allow-real-calls'] === true || file?.allowsRealCalls === true,
    failOnWarnings: flags['fail-on-warnings'] === true || file?.failOnWarnings === true,
    bails: flags.bail === true || file?.bails === true,
    settleMs: flags.settle ?? file?.settleMs,
    durationMs: flags.duration ?? file?.durationMs,
  };
}

export function testRequests(
  { servers }: ServerConfig,
  path: PathConfig,
  flags: RequestsFlags & { readonly stepMs: number },
  output: ReportingOutput,
): Promise<CommandResult> {
  const options = {
    name: flags.name ?? temporaryName('run'),
    basePort: flags['base-port'],
    timeMs: flags.timeout,
    warn: (text: string) =>
      void process.stderr.write(`${wrap(`warning: ${text}`, '  ').join('\n')}\n`),
  };
  return withProgress(output, flags.stepMs, (limit, progress) =>
    searchLive(servers, path, { ...options, limit, progress }, (result) =>
      present(result, output, limit.signal),
    ),
  ).catch((error) => {
    if (!isUndecided(error)) throw error;
    return presentRefusal(error);
  });
}

/** After Ctrl-C, the failures so far are still reported. */
async function present(
  result: LiveResult,
  output: ReportingOutput,
  signal: AbortSignal,
): Promise<CommandResult> {
  const { search, runs, failures, doubts } = result;
  const warnings = search.warnings.some((each) => search.causes.includes(each))
    ? []
    : result.warnings;
  const tally = warnings.length === 0 ? '' : `; ${count(warnings.length, 'warning')}`;
  const caveat = signal.aborted ? ' before the search was interrupted' : '';
  const why = failures.length > 0 ? count(failures.length, 'failure') + caveat : findDoubt(result);
  const verdict = failures.length > 0 ? 'invalid' : why === null ? 'valid' : 'unknown';
  const lines = [
    ...failures.flatMap((each, at) =>
      formatFailure(failures.length > 1 ? `${at + 1}. ` : '', each),
    ),
    ...doubts.flatMap((each) => formatFailure('? ', each)),
    ...warnings.flatMap((each) => formatFailure('⚠ ', each)),
    `Tried in ${count(runs, 'run')}:`,
    ...formatSummary(search),
  ];
  const directory =
    verdict === 'valid' ? null : await keep(result, verdict, [String(why), ...lines], output);
  const html = directory === null ? undefined : join(directory, 'report.html');
  return {
    json: {
      verdict,
      why: why ?? undefined,
      runs,
      requests: search.rows,
      failures: failures.map(({ advice, events, ...failure }) => failure),
      doubts: doubts.map(({ advice, events, ...doubt }) => doubt),
      warnings: result.warnings.map(({ advice, events, ...warning }) => warning),
      notCompared: search.notCompared,
      accepted: search.accepted,
      html,
    },
    text: () => [
      ...lines,
      ...(html === undefined ? [] : [`PAGE    ${html}`]),
      '',
      ...wrap(
        `${verdictText(verdict)}  ${why ?? `no failure in ${count(runs, 'run')}`}${tally}`,
        '  ',
      ),
    ],
    names: [verdict],
    exitCode: signal.aborted ? exitCodes.interrupted : verdictCodes[verdict],
  };
}

function formatFailure(label: string, { message, story, advice }: LiveFailure): readonly string[] {
  return [...wrap(label + message, '  '), ...story, ...indentAdvice(advice), ''];
}

/** Returns what keeps a search without failures from passing, or null. */
function findDoubt({ search, doubts }: LiveResult): string | null {
  // If the time has run out, that may have caused the other doubts. It comes last in their list.
  const doubt = doubts.at(-1);
  if (doubt !== undefined) return doubt.message;
  return search.hasTrials
    ? null
    : 'nothing was tested: the path needs a request that succeeds and changes rows';
}

/** Saves the pages and logs. Returns their directory, unless they go to that of --artifacts. */
async function keep(
  { failures, cluster }: LiveResult,
  verdict: FailureReport['verdict'],
  lines: readonly string[],
  output: ReportingOutput,
): Promise<string | null> {
  const [first, ...others] = failures.map(({ id, message, story, events }) => ({
    title: id,
    verdict,
    lines: [message, ...story],
    events: () => events,
  }));
  const describe = (title: string) => ({
    ...first,
    title,
    verdict,
    lines,
    others,
    ...partsOfCluster(cluster),
  });
  await output.keep(describe);
  if (output.keepsArtifacts || first === undefined) return null;
  return (await writeArtifacts(mkdtempSync(join(tmpdir(), 'dsys-logs-')), describe('requests')))
    .path;
}

/** A path from which nothing can be learned is neither a pass nor a bug of the application. */
function presentRefusal({ message, hint }: DsysError): CommandResult {
  return {
    json: {
      verdict: 'unknown',
      why: message,
      hint,
      runs: 0,
      requests: [],
      failures: [],
      doubts: [],
      warnings: [],
      notCompared: [],
      accepted: [],
    },
    text: () =>
      `${verdictText('unknown')}  ${message}\n  ${hint}`
        .split('\n')
        .flatMap((line) => wrap(line, '    ')),
    names: ['unknown'],
    exitCode: verdictCodes.unknown,
  };
}
