// Derives the writer and the reader of a schema. They are generated as JavaScript, with one function
// for each struct, union and list: a loop over the fields would take up to twice as long, and this
// code runs for every request. The code is generated at the first call, because a process needs only
// a part of it.

import { malformed } from './msgpack.ts';
import {
  type AnyFields,
  type AnyList,
  type AnySchema,
  type AnyStruct,
  type AnyUnion,
  type Codec,
  type Schema,
  same,
} from './schema.ts';

type Write<Value> = Codec<Value>['write'];
type Read<Value> = Codec<Value>['read'];

export function codecOf<Value>(schema: Schema<Value>): Codec<Value> {
  let write: Write<Value> | null = null;
  let read: Read<Value> | null = null;
  return {
    write: (value) => {
      write ??= compile<Write<Value>>('value', (code) => code.encode(schema, 'value'));
      return write(value);
    },
    read: (field, name) => {
      read ??= compile<Read<Value>>('field, name', (code) => code.decode(schema, 'field', 'name'));
      return read(field, name);
    },
  };
}

function compile<Compiled>(parameters: string, resultOf: (code: Code) => string): Compiled {
  const code = new Code();
  const result = resultOf(code);
  const names = code.values.map((_, i) => `v${i}`);
  const text = `${code.functions.join('\n')}\nreturn (${parameters}) => ${result};`;
  return new Function('malformed', ...names, text)(malformed, ...code.values);
}

/** The state of decoding one object. */
interface Reading {
  /** The position of the next field in the list. */
  next: number;
  /** The statements that set the optional properties. */
  readonly assignments: string[];
}

/** Generated functions, and the values that they use as `v0`, `v1` … */
class Code {
  readonly functions: string[] = [];
  readonly values: unknown[] = [];
  readonly #names = new Map<AnySchema, string>();

  /** Returns an expression that encodes `value`. */
  encode(schema: AnySchema, value: string): string {
    switch (schema.is) {
      case 'leaf':
        return schema.write === same ? value : `${this.#use(schema.write)}(${value})`;
      case 'struct':
      case 'union':
        return `${this.#define(schema, 'value', () => this.#encodeList(schema))}(${value})`;
      case 'list': {
        const item = this.encode(schema.item, 'item');
        return item === 'item' ? value : `${value}.map((item) => ${item})`;
      }
      case 'nullable': {
        const encoded = this.encode(schema.schema, value);
        return encoded === value ? value : `(${value} === null ? null : ${encoded})`;
      }
      default:
        return this.encode(schema.schema, value);
    }
  }

  #encodeList(schema: AnyStruct | AnyUnion): string {
    if (schema.is === 'struct') return `return ${this.#listOf(schema.fields)};`;
    const cases = Object.entries(schema.kinds).map(([kind, [number, fields]]) => {
      const list = fields === null ? `[${number}, null]` : this.#listOf(fields, number);
      return `case '${kind}': return ${list};`;
    });
    return `switch (value.kind) { ${cases.join('\n')} }`;
  }

  /**
   * Returns an expression for the list of all fields of `value`. The list ends with the last optional field
   * that is present. An absent one before it is encoded as null, so that later fields keep their positions.
   */
  #listOf(fields: AnyFields, number?: number): string {
    const items = number === undefined ? [] : [`${number}`];
    let list = `[${items}]`;
    for (const [property, field] of propertiesOf('value', fields)) {
      if (field.is === 'rest') return `${this.#use(field.schema.write)}(${property}, ${list})`;
      const item = this.encode(field, property);
      const isOptional = field.is === 'optional';
      items.push(isOptional ? `${property} === undefined ? null : ${item}` : item);
      list = isOptional ? `${property} !== undefined ? [${items}] : ${list}` : `[${items}]`;
    }
    return list;
  }

  /** Returns an expression that checks and decodes `field`. `name` is an expression as well. */
  decode(schema: AnySchema, field: string, name: string): string {
    switch (schema.is) {
      case 'leaf':
        return `${this.#use(schema.read)}(${field}, ${name})`;
      case 'struct':
      case 'union':
      case 'list': {
        const decode = this.#define(schema, 'list, name', () => this.#decodeList(schema));
        return `${decode}(${field}, ${name})`;
      }
      case 'nullable':
        return `(${field} == null ? null : ${this.decode(schema.schema, field, name)})`;
      case 'default': {
        const missing = this.#use(schema.missing);
        return `(${field} == null ? ${missing} : ${this.decode(schema.schema, field, name)})`;
      }
      case 'refined': {
        const { isValid, expected } = schema;
        const check = (value: never, name: string): unknown =>
          isValid(value) ? value : malformed(name, expected, value);
        return `${this.#use(check)}(${this.decode(schema.schema, field, name)}, ${name})`;
      }
      default:
        return this.decode(schema.schema, field, name);
    }
  }

  #decodeList(schema: AnyStruct | AnyUnion | AnyList): string {
    const check = `if (!Array.isArray(list)) return malformed(name, 'a list', list);`;
    switch (schema.is) {
      case 'struct':
        return `${check} ${this.#decodeObject(schema.fields)}`;
      case 'union': {
        const cases = Object.entries(schema.kinds).map(
          ([kind, [number, fields]]) =>
            `case ${number}: { ${this.#decodeObject(fields ?? {}, kind)} }`,
        );
        return `${check} switch (list[0]) { ${cases.join('\n')} }
          return malformed(name, 'a known number', list[0]);`;
      }
      case 'list': {
        const item = this.decode(schema.item, 'list[i]', 'name');
        return `${check}
          if (list.length > ${schema.max}) return malformed(name, 'at most ${schema.max}', list);
          const items = new Array(list.length);
          for (let i = 0; i < items.length; i++) items[i] = ${item};
          return items;`;
      }
    }
  }

  /**
   * Returns statements that decode an object from `list`. Optional properties are assigned afterwards,
   * because a spread would slow down the whole literal.
   */
  #decodeObject(fields: AnyFields, kind?: string): string {
    const head = kind === undefined ? '' : `kind: '${kind}',`;
    const reading: Reading = { next: kind === undefined ? 0 : 1, assignments: [] };
    const properties = this.#decodeFields(fields, 'value', reading);
    return `const value = { ${head} ${properties} }; ${reading.assignments.join(' ')} return value;`;
  }

  /** Returns the required properties of the literal for `object`, and adds the others to `reading`. */
  #decodeFields(fields: AnyFields, object: string, reading: Reading): string {
    const properties = Object.entries(fields).flatMap(([name, field]) => {
      const property = `${object}.${name}`;
      if (!isSchema(field)) return `${name}: { ${this.#decodeFields(field, property, reading)} }`;
      const at = reading.next++;
      if (field.is === 'rest')
        return `${name}: ${this.#use(field.schema.read)}(list, '${name}', ${at})`;
      const decoded = this.decode(field, `list[${at}]`, `'${name}'`);
      if (field.is !== 'optional') return `${name}: ${decoded}`;
      reading.assignments.push(`if (list[${at}] != null) ${property} = ${decoded};`);
      return [];
    });
    return properties.join(', ');
  }

  #use(value: unknown): string {
    return `v${this.values.push(value) - 1}`;
  }

  /** Returns the name of the function for `schema`, which is generated only once. */
  #define(schema: AnySchema, parameters: string, body: () => string): string {
    const known = this.#names.get(schema);
    if (known !== undefined) return known;
    const name = `f${this.#names.size}`;
    this.#names.set(schema, name);
    this.functions.push(`function ${name}(${parameters}) { ${body()} }`);
    return name;
  }
}

const isSchema = (field: AnySchema | AnyFields): field is AnySchema => typeof field.is === 'string';

/** Yields an expression and a schema for each property, including those of nested objects. */
function* propertiesOf(object: string, fields: AnyFields): Iterable<[string, AnySchema]> {
  for (const [name, field] of Object.entries(fields)) {
    const property = `${object}.${name}`;
    if (isSchema(field)) yield [property, field];
    else yield* propertiesOf(property, field);
  }
}
