// Starts one process of a program, which is either a function or a file.

import { Guest, type GuestOptions, outside } from '../../guest/guest.ts';
import { watchHostProcess } from '../../runtime/process/host-process.ts';
import { ScriptProcess } from '../../runtime/process/script-process.ts';
import type { FileProgram } from '../program-options.ts';
import type { Program, World } from '../types.ts';
import { currentWorld } from './current-world.ts';

export interface LaunchOptions extends GuestOptions {
  /** Environment variables for a program that is a file, in addition to its own. */
  readonly env: Readonly<Record<string, string>>;
  /** For a program that is a file. Default: a random one. */
  readonly pid?: number;
  /** The function has returned, or the main module of the file has been evaluated. */
  readonly onLoaded: () => void;
  /** Called when a program that is a file exits by itself. */
  readonly onExit: (code: number) => void;
  readonly onExitCode: () => void;
}

export type Launched = { readonly guest: Guest; signal?(name: NodeJS.Signals): void };

/** Starts the program in a later event. The caller must give the guest its `World` before then. */
export function launch(program: Program | FileProgram, options: LaunchOptions): Launched {
  if (typeof program !== 'function') return launchFile(program, options);
  const guest = new Guest(options);
  watchHostProcess(guest);
  const run = async (): Promise<void> => {
    await program.call(undefined, currentWorld() as World);
    if (guest.isAlive) outside(options.onLoaded);
  };
  guest.after(0, () => void run().catch((error) => guest.fail(error)));
  return { guest };
}

function launchFile({ path, args, env, shared }: FileProgram, options: LaunchOptions): Launched {
  return new ScriptProcess({
    ...options,
    argv: [path, ...args],
    env: { ...process.env, ...options.env, ...env },
    shared,
    onStdout: options.log,
    onStderr: options.log,
  });
}
