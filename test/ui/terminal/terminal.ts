// Makes stdout look like a terminal of 80 columns until the current test ends.

import { onTestFinished } from 'vitest';

export function useTerminal(): void {
  const { isTTY, columns } = process.stdout;
  Object.assign(process.stdout, { isTTY: true, columns: 80 });
  onTestFinished(() => void Object.assign(process.stdout, { isTTY, columns }));
}
