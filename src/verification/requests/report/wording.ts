// What the reports call the options. The simulator gets them from a test, and `dsys run` from its flags.

import { inspect } from 'node:util';
import { quoted } from '../../../foundation/errors.ts';
import { exactDuration } from '../../../foundation/units.ts';

export const ofLibrary = {
  accept: 'requests.accept',
  ignore: 'requests.ignore',
  atLeastOnce: 'requests.atLeastOnce',
  except: 'requests.except',
  idempotent: 'requests.idempotent',
  settleOption: 'requests.settleMs',
  settle: 'settleMs',
  lateWork: 'twice settleMs',
  budget: 'budgetMs',
  formatRest: (rest: string): string =>
    `budgetMs ended the search with ${rest} left. Raise it, or pass workers: 'auto'.`,
  formatTime: (ms: number): string => String(ms),
  formatAccept: (id: string): string => inspect(id, { breakLength: Infinity }),
  passExcept: (name: string): string => `pass requests: { except: ['${name}'] }`,
  noRequest: 'the test sent no HTTP/1 request to one of its programs',
  noRequestHint:
    "list the service in programs, and await requests to its name, such as 'http://api:8080/orders';\n" +
    'to test WebSocket or HTTP/2, remove the option requests, and assert in the test what must hold',
  failingRequestHint:
    'correct the request or the service, and reset the variables of the test in the option setup;\n' +
    'if this is intended, send it inside withoutFaults, or',
  hiddenFailureRemedy: ['If the response reports a failure, say so in requests.isSuccess.'],
  harmlessCallRemedy:
    'If the call only reads, or replaces an earlier one, say so in requests.effectOf.',
  reusedKeyRemedy: ['If the host accepts that difference, leave it out in requests.effectOf.'],
};

export type Wording = Readonly<typeof ofLibrary>;

export const ofCommand: Wording = {
  accept: '--accept',
  ignore: '--ignore',
  atLeastOnce: '--at-least-once',
  except: '--except',
  idempotent: '--idempotent',
  settleOption: '--settle',
  settle: '--settle',
  lateWork: '--settle',
  budget: '--duration',
  formatRest: (rest) => `The search has ended early, with ${rest} left.`,
  formatTime: exactDuration,
  formatAccept: (id) => `--accept ${quoted(id)}`,
  passExcept: (name) => `pass --except ${quoted(name)}`,
  noRequest: 'the path has sent no HTTP/1 request to the application',
  noRequestHint: 'send its requests to the address in the variable URL, as in: curl "$URL/orders"',
  failingRequestHint: 'correct the request or the application; if this is intended,',
  hiddenFailureRemedy: [],
  harmlessCallRemedy:
    'If the call only reads, pass its service and path, as in --ignore search/query.',
  reusedKeyRemedy: [],
};
