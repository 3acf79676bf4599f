// The SQL for roles, memberships and the other objects that all databases of a server share. No event trigger
// fires for them, and a new copy of a database does not restore them.

import { formatValue } from './undo.ts';

const compared = [
  'pg_authid',
  'pg_auth_members',
  'pg_db_role_setting',
  'pg_parameter_acl',
  'pg_shdescription',
];
const restored = [...compared, 'pg_shdepend'];

/** The result changes with every write to these catalogs, except those that VACUUM makes in place. */
export const selectSharedVersion = [...compared, 'pg_database']
  .map((name) => `SELECT count(*), sum(xmin::text::bigint) FROM ${name}`)
  .join(' UNION ALL ');

export const saveShared = restored
  .map((name) => `CREATE TABLE public.${name} AS TABLE ${name}`)
  .join(';');

/**
 * Roles must keep their ids, to which the templates refer, so this writes to the catalogs. Each takes one
 * statement, because the session needs its own role for the next one. The count makes the DELETE run first.
 */
export const restoreShared = restored
  .map(
    (name) => `WITH deleted AS (DELETE FROM ${name} RETURNING 1)
      INSERT INTO ${name} SELECT * FROM public.${name} WHERE (SELECT count(*) FROM deleted) >= 0`,
  )
  .join(';');

/**
 * A copy lacks the owner, the privileges, the settings and the comment of its template. The template loses
 * its dependencies until the next `restoreShared`, because they would make DROP ROLE fail.
 */
export function moveProperties(template: string, name: string): string {
  const [from, to] = [template, name].map(
    (each) => `(SELECT oid FROM pg_database WHERE datname = ${formatValue(each)})`,
  );
  return `UPDATE pg_database d SET datdba = t.datdba, datacl = t.datacl, datconnlimit = t.datconnlimit
      FROM pg_database t WHERE t.oid = ${from} AND d.oid = ${to};
    UPDATE pg_db_role_setting SET setdatabase = ${to} WHERE setdatabase = ${from};
    UPDATE pg_shdescription SET objoid = ${to} WHERE objoid = ${from};
    UPDATE pg_shdepend SET objid = ${to} WHERE dbid = 0 AND objid = ${from};
    DELETE FROM pg_shdepend WHERE dbid = ${from}`;
}
