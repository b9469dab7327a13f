/** One notation for TypeScript types, JSON schemas, flags and observed output, so that one comparison serves them all. */

/** A string is a primitive (`number`), a literal in JSON (`"done"`), a foreign type (`Uint8Array`) or a reference (`#Pin`). */
export type Shape = string | Union | Container | Bounded | Structure;

export interface Union {
  readonly or: readonly Shape[];
}

/** An array, a tuple, or a generic type such as `Promise`. */
export interface Container {
  readonly is: string;
  readonly of: readonly Shape[];
}

/** An input with limits, under their names in JSON Schema. */
export interface Bounded {
  readonly base: Shape;
  readonly bounds: Readonly<Record<string, number | string>>;
}

export interface Structure {
  /** An optional field has `?` after its name. The field `*` stands for any name. */
  readonly fields?: Fields;
  readonly calls?: readonly Call[];
  /** Callers get such an object from Rollcall and pass it back. They never build one. */
  readonly isHandle?: true;
}

export interface Call {
  /** By position: `0`, `1?`. */
  readonly takes: Fields;
  readonly gives: Shape;
}

export type Fields = Readonly<Record<string, Shape>>;

/** Maps `KIND NAME` to what the entry gives its user, and `#NAME` to a shape that entries refer to. */
export type Surface = Readonly<Record<string, Shape>>;

export function union(members: readonly Shape[]): Shape {
  const or = [...new Map(members.map((member) => [JSON.stringify(member), member])).values()];
  return or.length === 1 ? (or[0] as Shape) : { or };
}

export function oneOf(values: readonly unknown[]): Shape {
  return union(values.map((value) => JSON.stringify(value)));
}

/** An entry that takes input from its user. */
export function taking(takes: Fields): Shape {
  return { calls: [{ takes, gives: 'void' }] };
}

/** A value that must stay as it is, except that an object may gain fields. */
export function exactly(value: unknown): Shape {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    return oneOf([typeof value === 'object' ? JSON.stringify(value) : (value ?? 'undefined')]);
  return { fields: Object.fromEntries(Object.entries(value).map(([name, field]) => [name, exactly(field)])) };
}
