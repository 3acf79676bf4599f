// Says what a call to an outside host means. The user's `effectOf` decides, because only the user knows the
// vendor. The default follows HTTP (RFC 9110, section 9) and OAuth (RFC 6749).

import { DsysError } from '../../../foundation/errors.ts';
import { tagOf } from '../../../foundation/input/arguments.ts';
import type { Row } from '../../effects/changes.ts';
import type { Reason } from '../report/exclusions.ts';
import type { OutsideCall, RequestsOptions } from '../types.ts';
import { type Content, collectFields, safeMethods, toJson } from './http-message.ts';

export interface CallEffect {
  readonly row: Row;
  /** The name of the object that the call replaces or deletes, if any. */
  readonly replaces?: string | undefined;
  readonly deletes?: string | undefined;
  /** True if the user has chosen what is compared. */
  readonly isDescribed?: boolean;
}

/** The grant types of RFC 6749, and the absolute URIs of its extensions (section 4.5). */
const grantType =
  /^(authorization_code|client_credentials|password|refresh_token|(urn|https?):.+)$/;

/** Returns a reason if the call has no effect. */
export function findEffect(
  call: Omit<OutsideCall, 'body'>,
  content: Content,
  effectOf: RequestsOptions['effectOf'],
): CallEffect | Reason {
  const described = effectOf && ask(effectOf, { ...call, body: content.value });
  if (described === null) return 'no-effect';
  return described ?? findDefaultEffect(call, content);
}

function findDefaultEffect(
  { method, url }: Omit<OutsideCall, 'body'>,
  { value, text }: Content,
): CallEffect | Reason {
  if (safeMethods.includes(method)) return 'safe-call';
  const { pathname, search, searchParams } = new URL(url);
  const grant = Object(value).grant_type ?? searchParams.get('grant_type');
  if (method === 'POST' && typeof grant === 'string' && grantType.test(grant)) return 'token-call';
  const row = {
    [method]: pathname,
    ...(search && { query: toJson(collectFields(searchParams)) }),
    ...(text && { body: text }),
  };
  // The SDK of AWS names the operation in the query, which is not part of the resource.
  searchParams.delete('x-id');
  const resource = `${pathname}?${searchParams}`.replace(/\?$/, '');
  if (method === 'PUT') return { row, replaces: resource };
  return method === 'DELETE' ? { row, deletes: resource } : { row };
}

function ask(
  effectOf: NonNullable<RequestsOptions['effectOf']>,
  call: OutsideCall,
): CallEffect | null | undefined {
  try {
    const result: unknown = effectOf(call);
    return result === null || result === undefined ? result : parseEffect(result);
  } catch (cause) {
    const { host, pathname } = new URL(call.url);
    throw new DsysError({
      code: 'invalid-argument',
      message: `requests.effectOf failed for ${call.method} ${host}${pathname}: ${Object(cause).message}`,
      hint:
        'return what to compare, null for no effect, or undefined for the default;\n' +
        'it gets the calls to all hosts, and a body can be an empty string',
      cause,
    });
  }
}

function parseEffect(result: unknown): CallEffect {
  if (typeof result === 'boolean') throw new TypeError('it returns a Boolean');
  expectPlainData(result);
  const fields =
    tagOf(result) === 'Object' ? (result as Record<string, unknown>) : { effect: result };
  for (const name of ['replaces', 'deletes'])
    if (name in fields && typeof fields[name] !== 'string')
      throw new TypeError(`${name} must be a string, not ${String(fields[name])}`);
  const row: Row = Object.fromEntries(
    Object.entries(JSON.parse(toJson(fields))).map(([name, value]) => [
      name,
      typeof value === 'string' ? value : JSON.stringify(value),
    ]),
  );
  if (Object.keys(row).length === 0) throw new TypeError('it returns an object without values');
  return { row, replaces: row.replaces, deletes: row.deletes, isDescribed: true };
}

/** Refuses values that JSON would reduce to a constant, because all calls would then be equal. */
function expectPlainData(value: unknown): void {
  const type = tagOf(value);
  if (Number.isNaN(value)) throw new TypeError('it returns NaN');
  if (type === 'Object' || type === 'Array') Object.values(Object(value)).forEach(expectPlainData);
  else if (Object(value) === value && !['Uint8Array', 'Date', 'URL'].includes(type))
    throw new TypeError(`it returns a ${type}`);
}
