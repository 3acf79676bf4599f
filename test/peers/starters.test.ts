// Writes the first program in every language, and types the commands that dsys prints for it.

import { delimiter, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { packageRoot } from '../../src/foundation/package.ts';
import { languages } from '../../src/lab/maelstrom/starters.ts';
import { Lab } from '../commands/lab.ts';

it.each(languages)(
  'the program in %s passes its workload, and is not overwritten',
  async (language) => {
    const lab = await Lab.open();
    onTestFinished(() => lab.close());
    const tools = join(packageRoot(), 'node_modules/.bin');
    const inHome = (line: string) =>
      lab.shell(
        `cd "$DSYS_HOME"; export GOCACHE=$PWD/go PATH='${tools}'${delimiter}$PATH; ${line}`,
      );
    const { build, command, workload } = JSON.parse(
      (await inHome(`dsys test --new ${language} --json`)).stdout,
    );
    expect(await inHome(build?.replace('npx --yes ', '') ?? 'true')).toMatchObject({ code: 0 });
    // Raft needs time for its election.
    const limits = `--time ${workload === 'echo' ? 1 : 8}s --nodes 2 --timeout 1m --start-timeout 2m`;
    const { stdout } = await inHome(
      `dsys test ${workload} ${limits} --json -- ${command.join(' ')}`,
    );
    expect(JSON.parse(stdout)).toMatchObject({ verdict: 'valid' });
    if (workload === 'echo') expect(JSON.parse(stdout).failed).toBe(0);
    expect((await inHome(`dsys test --new ${language}`)).code).toBe(5);
  },
);
