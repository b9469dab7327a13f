/** Keeps the SQL of frequent queries, because Kysely needs longer to build a small query than SQLite needs to run it. */
import { limits } from '@rollcall/core/limits';
import { type Compilable, type CompiledQuery, PostgresAdapter } from 'kysely';
import type { Db } from './schema.ts';

/**
 * Returns a function that runs the query and returns its rows. An argument is a value, a row, or a list of either.
 * `build` gets placeholders in place of the values, so it may only pass them on. It runs once for each kind of
 * database, length of a list, and set of columns.
 *
 * Write a limit, or the condition of a partial index, as a literal. With a parameter, SQLite plans each run again.
 */
export function compileOnce<Args extends unknown[], Row>(
  build: (db: Db, ...args: Args) => Compilable<Row>,
): (db: Db, ...args: Args) => Promise<Row[]> {
  const byShape = new Map<string, CompiledQuery<Row>>();
  const compile = (db: Db, args: Args): CompiledQuery<Row> => {
    if (args.some(isLongList)) return build(db, ...args).compile();
    const values: unknown[] = [];
    const shape = `${db.getExecutor().adapter instanceof PostgresAdapter}${flatten(args, values)}`;
    const query = byShape.get(shape) ?? build(db, ...(toPlaceholders(args, { next: 0 }) as Args)).compile();
    byShape.set(shape, query);
    const parameters = query.parameters.map((one) => (one instanceof Placeholder ? values[one.index] : one));
    return { ...query, parameters };
  };
  return async (db, ...args) => (await db.getExecutor().executeQuery<Row>(compile(db, args))).rows;
}

class Placeholder {
  readonly index: number;

  constructor(index: number) {
    this.index = index;
  }

  [Symbol.toPrimitive](): never {
    throw new TypeError('a query that is compiled once cannot compute with its arguments');
  }
}

/** Such lists are rare, and a query for each of their lengths would take much memory. */
function isLongList(arg: unknown): boolean {
  return Array.isArray(arg) && arg.length > limits.requestsPerTransaction;
}

function isRow(arg: unknown): arg is Readonly<Record<string, unknown>> {
  return typeof arg === 'object' && arg !== null && !(arg instanceof Uint8Array);
}

/** Appends the values of `arg` to `values`, and returns the shape that remains without them. */
function flatten(arg: unknown, values: unknown[]): string {
  if (Array.isArray(arg)) return `[${arg.map((item) => flatten(item, values)).join()}]`;
  if (isRow(arg)) return Object.keys(arg).join() + flatten(Object.values(arg), values);
  // Kysely would leave out such a column, and PostgreSQL would store null.
  if (arg === undefined) throw new TypeError('a query that is compiled once needs every value');
  values.push(arg);
  return '?';
}

/** Numbers the values in the order of `flatten`. */
function toPlaceholders(arg: unknown, counter: { next: number }): unknown {
  if (Array.isArray(arg)) return arg.map((item) => toPlaceholders(item, counter));
  if (!isRow(arg)) return new Placeholder(counter.next++);
  return Object.fromEntries(Object.entries(arg).map(([column, value]) => [column, toPlaceholders(value, counter)]));
}
