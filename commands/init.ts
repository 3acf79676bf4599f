// `dsys init`: writes a commented dsys.yaml into the current directory, or the files of a recipe.

import { advice, dsys } from '../src/foundation/errors.ts';
import { createConfigFile } from '../src/foundation/home/settings.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { copyRecipe } from '../src/harness/servers/server-source.ts';
import { DsysCommand, type Input } from '../src/ui/cli/command.ts';
import { recipeFlag } from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Init extends DsysCommand<typeof Init> {
  static override summary = 'write a dsys.yaml with the settings of a cluster, or a recipe';
  static override group = 'cluster';
  static override flags = { recipe: recipeFlag() };
  static override completions = { recipe: 'recipes' } as const;
  static override examples = ['<%= config.bin %> init', '<%= config.bin %> init --recipe postgres'];

  async execute({ flags: { recipe } }: Input<typeof Init>): Promise<CommandResult> {
    const files = recipe === undefined ? [createConfigFile()] : copyRecipe(recipe);
    const start = recipe === undefined ? dsys`up` : dsys`run`;
    return {
      json: { path: files[0], files },
      text: () => [
        ...files.map((file) => `wrote ${file}`),
        formatAdvice(advice`edit it, then start the cluster: ${start}`),
      ],
      names: files,
    };
  }
}
