// Reads the tables and the schema of a database from its catalog. Logical decoding leaves out the catalog,
// so a change of the schema is found by comparing two readings, and becomes a row of the table `pg_catalog`.

import type { Row, Write } from '../effects/changes.ts';
import { variantTuning } from '../requests/tuning.ts';
import type { Rows } from './sessions.ts';

export interface Table
  extends Pick<Write, 'table' | 'partition' | 'keyColumns' | 'uniqueColumns' | 'generated'> {
  readonly columns: readonly string[];
  /** The columns that take a value in an INSERT. Null if the log lacks the old values of rows. */
  readonly storedColumns?: readonly string[] | null;
  readonly hasRowSecurity?: boolean;
  /** The log has only the rows of a `table`. Those of a `partitioned table` are in its partitions. */
  readonly kind: 'table' | 'partitioned table' | 'unlogged table' | 'materialized view';
}

export interface Definition {
  /** The row of the catalog, as JSON. */
  readonly definition: string;
  /** The transaction that has written it. */
  readonly transactionId: number;
}

export interface Catalog {
  /** By their quoted names, as the log has them. */
  readonly tables: ReadonlyMap<string, Table>;
  /** By descriptions such as `column id of table public.orders`. */
  readonly objects: ReadonlyMap<string, Definition>;
}

/** PostgreSQL's own objects have lower ids. */
const isOfUser = `c.oid >= 16384 AND c.relpersistence <> 't'`;
const columns =
  'SELECT attname FROM pg_attribute a WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped';
/** The columns of the replica identity or the primary key, or else of a unique index that has no nulls. */
const rowKey = `SELECT indkey[:indnkeyatts - 1] FROM pg_index WHERE indrelid = c.oid AND indisunique
  AND indpred IS NULL AND indexprs IS NULL
  AND (indisprimary OR NOT EXISTS (${columns} AND attnum = ANY (indkey) AND NOT attnotnull))
  ORDER BY indisreplident AND relreplident = 'i' DESC, indisprimary DESC, indexrelid LIMIT 1`;
/** The sequences from which the column `a` takes its values, as an identity or by its default. */
const sequencesOfColumn = `SELECT objid FROM pg_depend
    WHERE refclassid = 'pg_class'::regclass AND refobjid = c.oid AND refobjsubid = attnum AND deptype = 'i'
  UNION ALL SELECT refobjid FROM pg_attrdef d JOIN pg_depend ON classid = d.tableoid AND objid = d.oid
    WHERE adrelid = c.oid AND adnum = attnum`;
/**
 * A variant shifts the sequences, and so shows which values really come from them. It cannot do that for a
 * sequence that the request itself creates, or for one that has no room.
 */
const mayNotShift = (newIdsFrom: number) =>
  `seqrelid >= ${newIdsFrom} OR seqmax::numeric - seqmin < ${variantTuning.sequenceValuesMin}`;

/** Objects from the id `newIdsFrom` on count as created by the request. */
export const selectTables = (newIdsFrom: number) => `SELECT c.oid::regclass, json_build_object(
    'table', (SELECT concat_ws('.', nullif(nspname, 'public'), r.relname)
      FROM pg_class r JOIN pg_namespace n ON n.oid = r.relnamespace
      WHERE r.oid = coalesce(pg_partition_root(c.oid), c.oid)),
    'partition', CASE WHEN relispartition THEN relname ELSE '' END,
    'kind', CASE WHEN relkind = 'm' THEN 'materialized view' WHEN relkind = 'p' THEN 'partitioned table'
      WHEN relpersistence = 'u' THEN 'unlogged table' ELSE 'table' END,
    'hasRowSecurity', relrowsecurity,
    'columns', ARRAY(${columns} ORDER BY attnum),
    'storedColumns', CASE WHEN relreplident = 'f' THEN ARRAY(${columns} AND attgenerated = '') END,
    'keyColumns', ARRAY(${columns} AND attnum IN (SELECT unnest((${rowKey})))),
    'uniqueColumns', ARRAY(${columns} AND attnum IN (SELECT indkey[0] FROM pg_index
      WHERE indrelid = c.oid AND indisunique AND indnkeyatts = 1)),
    'generated', ARRAY(${columns} AND (atthasdef OR attidentity <> '') AND EXISTS (SELECT FROM pg_sequence
      WHERE seqrelid IN (${sequencesOfColumn}) AND (attidentity = 'a' OR ${mayNotShift(newIdsFrom)})))
  ) FROM pg_class c WHERE ${isOfUser} AND relkind IN ('r', 'p', 'm') ORDER BY c.oid`;

const withAncestors = 'SELECT c.oid UNION SELECT relid FROM pg_partition_ancestors(c.oid)';

/**
 * Makes the log contain the old values of rows, as ALTER TABLE … REPLICA IDENTITY FULL does, but without its
 * exclusive lock. Whether a published table accepts updates depends on its replica identity, unless it has
 * one and is published as a whole. Other published tables stay as they are, and log only the keys.
 */
export const logOldRows = `UPDATE pg_class c SET relreplident = 'f'
  WHERE ${isOfUser} AND relkind = 'r' AND relreplident <> 'f' AND CASE
    WHEN NOT EXISTS (SELECT FROM pg_publication) THEN true
    WHEN NOT EXISTS (SELECT FROM (${withAncestors}) r WHERE r.oid IN (
      SELECT relid FROM pg_publication, pg_get_publication_tables(pubname::text) WHERE pubupdate OR pubdelete)
    ) THEN true
    ELSE EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid
        AND (indisreplident OR indisprimary AND indimmediate AND relreplident = 'd'))
      AND NOT EXISTS (SELECT FROM pg_publication_rel
        WHERE prrelid IN (${withAncestors}) AND (prattrs IS NOT NULL OR prqual IS NOT NULL))
      AND NOT (current_setting('server_version_num')::int >= 180000
        AND EXISTS (${columns} AND attgenerated <> ''))
  END
  RETURNING oid, xmin, (SELECT relreplident FROM pg_class old WHERE old.oid = c.oid)`;

/** Undoes `logOldRows`, given its result, except in tables that a program has altered since. */
export function restoreIdentities(changed: Rows): string {
  return `UPDATE pg_class c SET relreplident = (e->>2)::"char"
    FROM json_array_elements('${JSON.stringify(changed)}') e
    WHERE c.oid = (e->>0)::oid AND c.xmin = (e->>1)::xid`;
}

const describe = (catalog: string, id: string, part = '0') =>
  `pg_describe_object('${catalog}'::regclass, ${id}, ${part})`;

/** Catalogs whose rows are objects that the server can describe. */
const catalogsOfObjects = `am cast collation conversion default_acl event_trigger extension
  foreign_data_wrapper foreign_server language namespace opclass operator opfamily parameter_acl policy proc
  publication publication_namespace publication_rel rewrite statistic_ext transform ts_config ts_dict
  user_mapping attrdef constraint class`;

/** For each catalog, the description of a row, and the condition for rows that say more than others do. */
type Catalogs = Readonly<Record<string, readonly [description: string, condition?: string]>>;

const localCatalogs: Catalogs = {
  ...Object.fromEntries(
    catalogsOfObjects.split(/\s+/).map((name) => [`pg_${name}`, [describe(`pg_${name}`, 'oid')]]),
  ),
  pg_attribute: [
    describe('pg_class', 'attrelid', 'attnum'),
    `attnum > 0 AND NOT attisdropped AND attrelid IN (SELECT oid FROM pg_class WHERE reltype <> 0)`,
  ],
  pg_description: [`'comment on ' || pg_describe_object(classoid, objoid, objsubid)`],
  pg_enum: [`'value ' || enumlabel || ' of ' || ${describe('pg_type', 'enumtypid')}`],
  pg_index: [`'keys of ' || ${describe('pg_class', 'indexrelid')}`],
  pg_inherits: [`'parent ' || inhseqno || ' of ' || ${describe('pg_class', 'inhrelid')}`],
  pg_partitioned_table: [`'partitioning of ' || ${describe('pg_class', 'partrelid')}`],
  pg_sequence: [`'options of ' || ${describe('pg_class', 'seqrelid')}`],
  pg_trigger: [describe('pg_trigger', 'oid'), 'NOT tgisinternal'],
  pg_type: [describe('pg_type', 'oid'), 'typrelid = 0 AND typelem = 0'],
};

/** All databases share these. */
const sharedCatalogs: Catalogs = {
  pg_authid: [describe('pg_authid', 'oid')],
  pg_auth_members: [`'membership of ' || member::regrole || ' in ' || roleid::regrole`],
  // The templates of a search on real processes name the same roles as their copies.
  pg_database: [describe('pg_database', 'oid'), `datname !~ '^dsys_[0-9]+$'`],
  pg_db_role_setting: [
    `concat('settings of role ', setrole::regrole, ' in ' || ${describe('pg_database', 'setdatabase')})`,
  ],
  pg_shdescription: [`'comment on ' || pg_describe_object(classoid, objoid, 0)`],
};

/** Statistics and storage change without DDL, and each copy of a database has another id. */
const incidentalColumns = `{oid, reltype, relfilenode, reltoastrelid, relpages, reltuples, relallvisible,
  relallfrozen, relfrozenxid, relminmxid, relhasindex, relhasrules, relhastriggers, relhassubclass, relnatts,
  indcheckxmin, datfrozenxid, datminmxid, setdatabase, objoid}`;

/** Leaves out what initdb has made, which ends with `template0`, and the objects of sessions and TOAST. */
export function selectObjects(withShared: boolean): string {
  const catalogs = Object.entries({ ...localCatalogs, ...(withShared && sharedCatalogs) });
  const parts = catalogs.map(
    ([name, [description, condition = 'true']]) =>
      `SELECT ${description} AS object, to_jsonb(c) - '${incidentalColumns}'::text[], xmin FROM ${name} c
      WHERE age(xmin) < (TABLE initdb) AND ${condition}`,
  );
  return `WITH initdb AS (SELECT age(xmin) FROM pg_database WHERE datname = 'template0')
    SELECT * FROM (${parts.join(' UNION ALL ')} OFFSET 0) o WHERE object !~ '\\mpg_(temp|toast)(_\\w+)?\\M'`;
}

/** `prefix` tells the tables of different databases apart. */
export function parseCatalog(tables: Rows, objects: Rows, prefix: string): Catalog {
  const parseTable = (json: string): Table => {
    const table = JSON.parse(json);
    return { ...table, table: prefix + table.table };
  };
  return {
    tables: new Map(tables.map(([name = '', json = '']) => [name, parseTable(json)])),
    objects: new Map(
      objects.map(([object = '', definition = '', id]) => [
        object,
        { definition, transactionId: Number(id) },
      ]),
    ),
  };
}

/** Returns a write for each object that was created, changed or dropped. A drop has no transaction id. */
export function compareSchemas(
  table: string,
  before: Catalog,
  after: Catalog,
): readonly (Write & { readonly transactionId: number })[] {
  if (before === after) return [];
  return [...new Set([...before.objects.keys(), ...after.objects.keys()])].flatMap((object) => {
    const old = before.objects.get(object);
    const current = after.objects.get(object);
    if (old?.definition === current?.definition) return [];
    const toRow = (each?: Definition) => (each ? { object, ...parseDefinition(each) } : null);
    const rows = { before: toRow(old), after: toRow(current) };
    return [{ table, keyColumns: ['object'], ...rows, transactionId: current?.transactionId ?? 0 }];
  });
}

/** The columns that the table `pg_catalog` has, which are those of all catalogs. */
export function listSchemaColumns({ objects }: Catalog): readonly string[] {
  const names = [...objects.values()].flatMap((each) => Object.keys(JSON.parse(each.definition)));
  return [...new Set(['object', ...names])];
}

function parseDefinition({ definition }: Definition): Row {
  return Object.fromEntries(
    Object.entries(JSON.parse(definition)).flatMap(([name, value]) =>
      value === null ? [] : [[name, typeof value === 'string' ? value : JSON.stringify(value)]],
    ),
  );
}
