// `dsys learn [LESSON]`: lists the lessons, runs one on a cluster of its own, or checks its task. Exit code
// 1 if the task is not solved.

import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import { pageFlag, viewerFlags } from '../src/ui/cli/viewer.ts';

const ofPlaying = ['again', 'answers', 'seed', 'ui', 'html'];

export default class Learn extends DsysCommand<typeof Learn> {
  static override summary = 'learn how clusters work, in short lessons on a real one';
  static override description =
    'A lesson asks what a cluster will do, lets the cluster answer, and ends with a task. Until ' +
    'the task is solved, other commands use the cluster of the lesson. Without a terminal, the ' +
    'answers are read from stdin.';
  static override group = 'more';
  static override args = {
    lesson: Args.string({
      name: 'LESSON',
      ignoreStdin: true,
      description: 'a name, a number, or a YAML file (default: list them)',
    }),
  };
  static override flags = {
    check: Flags.boolean({
      description: 'check the task; if it is solved, remove the cluster',
      exclusive: [...ofPlaying, 'solution', 'quit'],
    }),
    solution: Flags.boolean({
      description: 'show commands that solve the task',
      exclusive: [...ofPlaying, 'quit'],
    }),
    quit: Flags.boolean({
      description: 'remove the cluster, and leave the task for later',
      exclusive: ofPlaying,
    }),
    again: Flags.boolean({ description: 'begin with the first question' }),
    answers: Flags.string({
      description: 'the choices for all questions, instead of asking',
      helpValue: '2,1,3',
    }),
    seed: Flags.string({ description: 'seed of the cluster (default 1)' }),
    ui: Flags.boolean({
      description: 'take the lesson in the browser, beside the cluster',
      exclusive: ['answers', 'html'],
    }),
    ...viewerFlags(['ui']),
    html: pageFlag(),
  };
  static override completions = { lesson: 'lessons' } as const;
  static override examples = [
    '<%= config.bin %> learn',
    '<%= config.bin %> learn lost-leader --ui --open',
    '<%= config.bin %> learn --check',
  ];

  async execute({ args, flags, output }: Input<typeof Learn>): Promise<CommandResult> {
    const course = await import('../src/ui/cli/learn/course.ts');
    if (flags.check) return course.presentCheck(args.lesson);
    if (flags.solution) return course.presentSolution(args.lesson);
    if (flags.quit) return course.presentQuit();
    const word =
      args.lesson ?? (ofPlaying.some((flag) => flag in flags) ? course.nextLesson() : null);
    if (word === null) return course.presentLessons();
    const { learnInBrowser, learnInTerminal } = await import('../src/ui/cli/learn/session.ts');
    if (flags.ui) return learnInBrowser(word, flags, output, this.createCommand);
    return learnInTerminal(word, flags, output);
  }
}
