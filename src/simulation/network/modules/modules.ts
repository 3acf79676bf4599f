// Installs the simulated parts of Node's network modules. Like all replacements, they affect only guests.

import { replaceDns } from './dns.ts';
import { replaceFetch } from './fetch.ts';
import { replaceHttp } from './http.ts';
import { replaceParserPool } from './http-parser.ts';
import { replaceNet } from './net.ts';
import { replaceTls } from './tls.ts';

export function replaceNetworkModules(): void {
  replaceNet();
  replaceDns();
  replaceTls();
  replaceHttp();
  replaceParserPool();
  replaceFetch();
}
