// The rules for source code (docs/internals/architecture.md). Each is a pure function from the source
// files to their violations.

import {
  folderOrder,
  importsResolve,
  layerOrder,
  noBarrels,
  nodePrefix,
  realHarness,
  redisFormat,
} from './import-rules.ts';
import { corePurity } from './purity-rules.ts';
import { fileSize, functionSize, lineLength, parameterCount, shortRun } from './size-rules.ts';
import type { Rule } from './source.ts';
import {
  commandsAreData,
  erasableSyntax,
  exitOnlyAtTheEdge,
  hashPrivate,
  namedExportsOnly,
  noEmptyCatch,
  noLonelyTests,
  noPackedLines,
  noReadSentences,
  noSleepingTests,
  realTime,
} from './syntax-rules.ts';
import {
  fileNames,
  namedFilesExist,
  noCommentedCode,
  noMachinePaths,
  nothingLeftOpen,
  opensWithComment,
} from './text-rules.ts';

export const rules = {
  'a layer imports only the layers before it, and core imports nothing else': layerOrder,
  'a folder of an ordered layer imports only the folders before it': folderOrder,
  'the harness imports the simulator only for simulations': realHarness,
  'only one file outside the Redis gateway imports its stored format': redisFormat,
  'a relative import names an existing file with its extension': importsResolve,
  'imports of Node modules have the prefix node:': nodePrefix,
  'there are no re-exports': noBarrels,
  'core uses no time, randomness, promises or process': corePurity,
  'a file has at most 600 lines': fileSize,
  'a line has at most 110 columns': lineLength,
  'a function has at most 70 lines': functionSize,
  'a function has at most four parameters, and a constructor seven': parameterCount,
  'run() of a command has less than 25 lines': shortRun,
  'no catch block is empty': noEmptyCatch,
  'only bin/ and the main file of a node exit or listen to signals': exitOnlyAtTheEdge,
  'only commands have default exports': namedExportsOnly,
  'private members are #private': hashPrivate,
  'there are no enums or namespaces': erasableSyntax,
  'declarations and properties are not packed to save lines': noPackedLines,
  'programs do not read the sentences that dsys writes': noReadSentences,
  'commands in hints are data': commandsAreData,
  'fast tests do not sleep': noSleepingTests,
  'clients wait in real time': realTime,
  'no test is skipped or runs alone': noLonelyTests,
  'file names are kebab-case and do not repeat the folder': fileNames,
  'a file starts with a comment about its purpose': opensWithComment,
  'there are no open tasks and no suppressed warnings': nothingLeftOpen,
  'there is no commented-out code': noCommentedCode,
  'comments name only files that exist': namedFilesExist,
  'there are no paths of a particular machine': noMachinePaths,
} as const satisfies Record<string, Rule>;

export type RuleName = keyof typeof rules;
