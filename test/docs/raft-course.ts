// Reads the commands of the Raft course from its page, and runs them as a student would: in an empty
// directory, with the files that `dsys test --new` writes.

import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import type { Lab } from '../commands/lab.ts';

const page = readFileSync(new URL('../../docs/guide/raft-course.md', import.meta.url), 'utf8');
const sections = page.split(/^## /m);

/** The indented `dsys test` lines of a section that name a program. */
function commandsIn(section: string) {
  const lines = section.matchAll(/^ {4}(?:\$ )?dsys test (.+) -- (.+)\n(?: {4}(?!dsys)(.+))?/gm);
  return [...lines].map(([, flags = '', program = '', output = '']) => ({
    flags,
    program,
    output,
  }));
}

export const stages = sections
  .filter((section) => /^\d\. /.test(section))
  .map((section) => {
    const checks = commandsIn(section);
    const bug = checks.pop();
    if (checks.length === 0 || bug === undefined)
      throw new Error(`expected checks and a bug in: ${section.split('\n')[0]}`);
    const name = bug.program.split(' ').at(-1) ?? '';
    return {
      number: Number(section[0]),
      checks: checks.map(({ flags }) => flags),
      bug: { ...bug, name },
    };
  });

type Stage = (typeof stages)[number];

export interface TestResult {
  readonly verdict: string;
  readonly why?: string;
}

export const lastCommands = commandsIn(
  sections.find((section) => section.startsWith('Looking for rare bugs')) ?? '',
);

const programs = {
  js: { starter: 'node node.mjs', solutions: 'node raft-course/js/main.mjs' },
  python: { starter: 'python3 node.py', solutions: 'python3 raft-course/python/main.py' },
};

export class Course {
  readonly #lab: Lab;
  readonly #language: keyof typeof programs;

  private constructor(lab: Lab, language: keyof typeof programs) {
    this.#lab = lab;
    this.#language = language;
  }

  static async open(lab: Lab, language: keyof typeof programs): Promise<Course> {
    const course = new Course(lab, language);
    const written = await course.shell(
      `dsys test --new ${language} && dsys test --new raft-course`,
    );
    expect(written).toMatchObject({ code: 0 });
    return course;
  }

  /** The program of a student who has finished this stage; 0: the starter. */
  solution(stage: number): string {
    const { starter, solutions } = programs[this.#language];
    return stage === 0 ? starter : `${solutions} ${stage}`;
  }

  shell(line: string) {
    return this.#lab.shell(`cd "$DSYS_HOME"; ${line}`);
  }

  /** A program that crashes has no verdict, so it counts neither as a pass nor as the expected failure. */
  async test(flags: string, program: string): Promise<TestResult> {
    const { stdout } = await this.shell(`dsys test ${flags} --json -- ${program}`);
    const { verdict, why, error } = JSON.parse(stdout);
    return error === undefined ? { verdict, why } : { verdict: 'error', why: error.message };
  }

  /** The result of the first command of the stage that does not pass, or else of the last. */
  async testStage({ checks }: Stage, program: string): Promise<TestResult> {
    let result: TestResult = { verdict: 'not run' };
    for (const flags of checks) {
      result = await this.test(flags, program);
      if (result.verdict !== 'valid') break;
    }
    return result;
  }

  async expectStage(stage: Stage): Promise<void> {
    const results = await Promise.all([
      // Otherwise dsys waits ten seconds for a program that cannot serve the workload at all.
      this.test(`${stage.checks.at(-1)} --settle 3s`, this.solution(stage.number - 1)),
      this.testStage(stage, this.solution(stage.number)),
    ]);
    expect(results, JSON.stringify(results)).toMatchObject([
      { verdict: 'invalid' },
      { verdict: 'valid' },
    ]);
  }
}
