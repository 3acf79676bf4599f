// The errors of the simulated network, in the form that Node.js gives those of the operating system.

import { constants } from 'node:os';

/** The path of a Unix domain socket can also give the other errors of a file system. */
export type SystemErrorCode =
  | 'EACCES'
  | 'EADDRINUSE'
  | 'EADDRNOTAVAIL'
  | 'EBADF'
  | 'ECONNREFUSED'
  | 'ECONNRESET'
  | 'EEXIST'
  | 'ENETUNREACH'
  | 'ENOENT'
  | 'ENOTCONN'
  | 'EPIPE'
  | 'EPROTO'
  | 'ETIMEDOUT';

/** Returns the negative error number, as libuv does. */
export function errnoOf(code: SystemErrorCode): number {
  return -constants.errno[code];
}

export function systemError(syscall: 'read' | 'write', code: SystemErrorCode): Error {
  return Object.assign(new Error(`${syscall} ${code}`), { errno: errnoOf(code), code, syscall });
}
