// What a statement may not do in a simulation, and the remedy for each case.

export interface Refusal {
  /** Default: `not-simulated`. */
  readonly code?: 'not-simulated' | 'program-failed';
  /** Completes a sentence whose subject is the statement. */
  readonly message: string;
  readonly hint: string;
}

/** How much real processor time a backend may use without waiting. */
export const processorSecondsMax = 10;

export function extensionHint(name: string): string {
  return `install the extension for the version that dsys doctor shows; find it with apt search ${name}`;
}

export const missingExtension = /extension "([^"]*)" is not available/;
/** The field with the SQLSTATE feature_not_supported, as it appears in an ErrorResponse. */
const notSupported = '\0C0A000\0M';

/** The waits that only the client, the clock or another backend can end. */
const simulatedWaits =
  /^(Client|Lock|Timeout|BufferPin|Commit|Step):|^IPC:(SafeSnapshot|BackendTermination)$/;

/** Returns null if the backend has done nothing that cannot be simulated. */
export function refusalOfTurn(output: Buffer, waitReason: string | undefined): Refusal | null {
  const at = output.indexOf(notSupported);
  const [, extension] = (at >= 0 && missingExtension.exec(output.toString('utf8', at))) || [];
  if (extension !== undefined)
    return {
      message: `needs the extension ${extension}, which is not installed`,
      hint: extensionHint(extension),
    };
  return waitReason === undefined ? null : refusalOfWait(waitReason);
}

function refusalOfWait(reason: string): Refusal | null {
  if (simulatedWaits.test(reason)) return null;
  if (reason === 'Outside:connect')
    return {
      message: 'connects to another server',
      hint: 'do without extensions such as dblink and postgres_fdw in this test',
    };
  if (reason === 'Outside:reload')
    return {
      message: 'reloads the configuration',
      hint: 'use SET, or ALTER SYSTEM in postgres.setup',
    };
  if (reason === 'Outside:popen')
    return { message: 'starts a program', hint: 'use COPY with STDIN or STDOUT' };
  return {
    message: `waits for a background process of the server (${reason})`,
    hint: 'leave out CHECKPOINT, DROP DATABASE and extensions with workers, or run them in postgres.setup',
  };
}
