// Calls a function of undo-log.ts as the user `nobody`, for a node whose files belong to that user. It starts
// as root, because only root may be able to read Node.js and dsys. Arguments and result are JSON.

import { nobody } from '../../../foundation/nobody.ts';
import { fileTasks } from './undo-log.ts';

const [name, place, text] = JSON.parse(process.argv[2] ?? '');
process.setgroups?.([]);
process.setgid?.(nobody.gid);
process.setuid?.(nobody.uid);
try {
  const value = fileTasks[name as keyof typeof fileTasks](place, text);
  process.stdout.write(JSON.stringify({ value }));
} catch (cause) {
  const { message, syscall } = Object(cause);
  process.stdout.write(JSON.stringify({ error: { message, syscall } }));
}
