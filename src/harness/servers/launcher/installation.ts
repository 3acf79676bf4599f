// Compiles the launcher, and finds out whether it works on this machine. If not, it says why, and what to do.

import { constants, release } from 'node:os';
import { runBriefly } from '../../../cluster/processes/child-process.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { buildNativeCode, type NativeCode } from '../../../foundation/native-code.ts';

const folder = 'src/harness/servers/launcher';
const launcher: NativeCode = {
  sources: [
    `${folder}/launcher.c`,
    `${folder}/launcher.h`,
    `${folder}/descriptors.c`,
    `${folder}/redirect.c`,
    `${folder}/undo-log.c`,
  ],
  flags: ['-pthread'],
  errorCode: 'unsupported',
};

const checkMsMax = 60_000;

type Refusal = (what: string, hint: string) => DsysError;

/**
 * Writes the launcher to `target`. Rejects with `unsupported` if it cannot work here. Redirection needs one
 * more permission than power cuts.
 */
export async function buildLauncher(
  target: string,
  { redirects }: { readonly redirects: boolean },
  features = 'power cuts and `redirect`',
): Promise<void> {
  const refusal: Refusal = (what, hint) =>
    new DsysError({ code: 'unsupported', message: `${features} ${what}`, hint });
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch))
    throw refusal(
      'need Linux on x86-64 or ARM64',
      'run dsys in a Linux container or virtual machine',
    );
  await buildNativeCode(launcher, target);
  const command = [target, ...(redirects ? ['-r', '1:1'] : [])];
  const { exitCode, output } = await runBriefly({ command, cwd: '/', env: {} }, checkMsMax);
  if (exitCode !== 0) throw explainFailure(output.trim(), refusal);
}

/** `output` is what `fail` in launcher.c has printed, or the shell that could not execute the launcher. */
function explainFailure(output: string, refusal: Refusal): DsysError {
  const [, call, reason, errno] =
    /^dsys launcher: (\S+): (.*) \(errno (\d+)\)$/m.exec(output) ?? [];
  if (call === undefined)
    return refusal(
      `need a launcher, which does not run: ${output || 'it has not ended'}`,
      'set DSYS_HOME to a directory that is not mounted with noexec',
    );
  if (call === 'seccomp' && Number(errno) === constants.errno.EINVAL)
    return refusal(`need Linux 5.19 or newer, and this is ${release()}`, 'use a newer kernel');
  if (call === 'seccomp' && Number(errno) === constants.errno.EBUSY)
    return refusal(
      'need a seccomp listener, but the program that started dsys already has one',
      'run dsys outside of that container or sandbox; ' +
        'on WSL 2, remove networkingMode=mirrored from .wslconfig, and restart WSL',
    );
  return refusal(
    `need ${call}, which this system refuses: ${reason}`,
    'start the container with --cap-add SYS_PTRACE and the default seccomp profile; ' +
      'outside of one, kernel.yama.ptrace_scope must be 0 or 1',
  );
}

/** Returns a hint if a server that has printed these lines may have failed because of the launcher. */
export function launcherHint(lines: readonly string[]): string | undefined {
  const [, name] = /dsys launcher: (.+) is turned off/.exec(lines.join('\n')) ?? [];
  return (
    name && `fix what its log says; if the server needs ${name}, turn that off in its settings`
  );
}
