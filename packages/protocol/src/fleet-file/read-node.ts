/**
 * Converts the YAML nodes of a fleet file (which declares the hub's setup) into values, guided by its JSON Schema.
 * Converting to JSON first and validating afterward would not work: a host called `007` must stay a string, and the
 * valid parts of an invalid file are still needed for further checks.
 */
import { isMap, isScalar, isSeq, type Node, type Pair } from 'yaml';
import { trueOrFalse } from '../config/config-kinds.ts';
import { isBlank, shownKey, unknownKey } from '../config/config-list.ts';

/** The JSON Schema keywords that the schema of a fleet file uses. */
export interface Shape {
  readonly type?: string;
  readonly title?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Shape[];
  readonly pattern?: string;
  readonly maxLength?: number;
  readonly minimum?: number;
  readonly items?: Shape;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly properties?: Readonly<Record<string, Shape>>;
  readonly required?: readonly string[];
  readonly propertyNames?: Shape;
  readonly additionalProperties?: Shape | false;
}

export interface Reader {
  /** Records the node at which a key or a list item appears. */
  mark(path: readonly string[], node: Node): void;
  /** Records a problem, and returns `undefined`. The text never quotes a value, which could be a secret. */
  report(path: string[], text: string, node?: Node): undefined;
  /** Called with the valid value of each key. Returns the value to keep. */
  finish(path: string[], node: Node | null, value: unknown): unknown;
}

/**
 * Returns the value of `node` according to `shape`, and reports each problem to `reader`. Invalid fields of a mapping
 * are left out. Returns `undefined` if the node itself is invalid, which includes a list with an invalid item and a
 * nested mapping without a valid required field. A mapping or list whose entries are all commented out is empty, and a
 * single value is accepted as a list of one.
 */
export function readNode(node: Node | null, shape: Shape, path: string[], reader: Reader): unknown {
  if (shape.type === 'object') {
    if (!isMap(node) && !isBlank(node)) return reader.report(path, 'must be a mapping of keys to values');
    return readMapping(isMap<Node, Node | null>(node) ? node.items : [], shape, path, reader);
  }
  if (shape.items === undefined) return readScalar(node, shape) ?? reader.report(path, `must be ${describe(shape)}`);
  const { items, minItems = 0, maxItems = Infinity } = shape;
  const nodes = isSeq<Node>(node) ? node.items : [node].filter((one): one is Node => !isBlank(one));
  if (nodes.length < minItems) return reader.report(path, 'must not be empty');
  if (nodes.length > maxItems) return reader.report(path, `must have at most ${maxItems} items`);
  const values = nodes.map((item, at) => {
    reader.mark([...path, String(at)], item);
    const value = readNode(item, items, [...path, String(at)], reader);
    if (typeof value === 'string') reader.mark([...path, value], item);
    return value;
  });
  return values.includes(undefined) ? undefined : values;
}

function readMapping(pairs: readonly Pair<Node, Node | null>[], shape: Shape, path: string[], reader: Reader): unknown {
  const fields = new Map<string, unknown>();
  for (const pair of pairs) {
    const key = isScalar(pair.key) ? (pair.key.source ?? '') : '';
    const field = findField(key, shape);
    const hint = path.length === 0 && pair.value?.anchor ? '. A key that only holds an anchor must start with x-' : '';
    if (typeof field === 'string') reader.report([...path, shownKey(key)], field + hint, pair.key);
    else if (fields.has(key)) reader.report([...path, key], 'duplicate key', pair.key);
    else {
      reader.mark([...path, key], pair.key);
      const value = readNode(pair.value, field, [...path, key], reader);
      fields.set(key, value === undefined ? value : reader.finish([...path, key], pair.value, value));
    }
  }
  const lacking = Object.entries(shape.properties ?? {}).filter(
    ([key]) => shape.required?.includes(key) && fields.get(key) === undefined,
  );
  for (const [key, field] of lacking)
    if (!fields.has(key)) reader.report([...path, key], `is required, and must be ${describe(field)}`);
  if (lacking.length > 0 && path.length > 0) return undefined;
  return Object.fromEntries([...fields].filter(([, value]) => value !== undefined));
}

/** Returns the shape of the key's value, or an error message if the key is not allowed. */
function findField(key: string, { properties = {}, propertyNames, additionalProperties }: Shape): Shape | string {
  if (propertyNames && additionalProperties)
    return fits(key, propertyNames) ? additionalProperties : `must be ${describe(propertyNames)}`;
  if (Object.hasOwn(properties, key)) return properties[key] as Shape;
  if (/^(?:value|token|password)$/.test(key))
    return 'a fleet file must not contain secrets; pass the initial value with --import NAME=FILE';
  return unknownKey(key, Object.keys(properties));
}

/** Returns the scalar's value, read from its source text, or `undefined` if it does not fit `shape`. */
function readScalar(node: Node | null, shape: Shape): unknown {
  if (!isScalar(node) || node.value === null) return undefined;
  // The block styles `>` and `|` add a final line break. Remove it, unless the field allows it as free text.
  const isFreeText = shape.type === 'string' && choicesOf(shape) === undefined && fits(node.source ?? '', shape);
  const text = (node.type?.startsWith('BLOCK') && !isFreeText ? node.source?.trimEnd() : node.source) ?? '';
  if (shape.type === 'boolean') return trueOrFalse.parse(text);
  const choices = choicesOf(shape);
  if (choices !== undefined) return choices.find((choice) => choice === node.value || String(choice) === text);
  if (shape.type === 'integer')
    return /^\d+$/.test(text) && Number.isSafeInteger(Number(text)) && Number(text) >= (shape.minimum ?? 0)
      ? Number(text)
      : undefined;
  return fits(text, shape) ? text : undefined;
}

function fits(text: string, { maxLength = Infinity, pattern = '' }: Shape): boolean {
  return text.length <= maxLength && new RegExp(pattern).test(text);
}

function choicesOf(shape: Shape): readonly unknown[] | undefined {
  if (shape.type === 'boolean') return [true, false];
  return shape.const === undefined ? (shape.enum ?? shape.anyOf?.map((one) => one.const)) : [shape.const];
}

/** Returns the words that complete "must be …" for this shape. */
function describe(shape: Shape): string {
  if (shape.type === 'array') return 'a list';
  if (shape.type === 'integer') return `a whole number of at least ${shape.minimum ?? 0}`;
  const text = `${shape.pattern === undefined ? 'text' : 'one word'} of at most ${shape.maxLength} characters`;
  return shape.title ?? choicesOf(shape)?.map(String).join(' or ') ?? text;
}
