/**
 * Reads a program's configuration from its YAML file, environment variables and flags. Each program, such as the hub or
 * the agent, describes its keys in a `ConfigTable`, from which the names of the variables and flags are derived. All
 * errors are reported together, each with the file, the line and the accepted form.
 */

import { RollcallError } from '@rollcall/core/errors';
import { isMap, isScalar, LineCounter, type Node, type Pair } from 'yaml';
import { currentKey } from '../legacy/settings.ts';
import type { ConfigKind, FlagKind } from './config-kinds.ts';
import { type ConfigList, isBlank, isLeftOut, type Report, shownKey, unknownKey } from './config-list.ts';
import { environmentName } from './environment-name.ts';
import { type ConfigSource, parseDocuments } from './plain-yaml.ts';

export { parseYamlData } from './plain-yaml.ts';

export interface ConfigKey<Value = unknown> {
  /** The key in the file, such as `heartbeat`. A nested key is written with a dot, as in `first_use.min_age`. */
  readonly key: string;
  readonly kind: FlagKind<Value> | ConfigList<unknown>;
  /** The flag name without leading dashes, if it differs from the key. */
  readonly flag?: string;
  /** Whether a reload (SIGHUP) applies a new value. Otherwise the program must be restarted. */
  readonly isLive: boolean;
  readonly about: string;
  /** A value for the example file. It is empty for a list of mappings, whose keys have their own examples. */
  readonly example: string;
}

export type ConfigTable = Readonly<Record<string, ConfigKey>>;

/** The configured values, keyed like the table. */
export type ConfigOf<Table extends ConfigTable> = {
  readonly [Name in keyof Table]?: Table[Name] extends { readonly kind: ConfigKind<infer Value> }
    ? Value
    : Table[Name] extends { readonly kind: ConfigList<infer Item> }
      ? readonly Item[]
      : never;
};

/** Raw values by environment variable or flag name. */
export type Given = Readonly<Record<string, string | undefined>>;

/**
 * Returns the values that are set, without applying defaults. Flags override environment variables, and variables
 * override the file. Throws `config_invalid` with every problem, as `FILE:LINE: KEY: TEXT` for the file, or with the
 * name of the variable or flag.
 */
export function readConfig<Table extends ConfigTable>(
  table: Table,
  source: ConfigSource | undefined,
  environment: Given,
  flags: Given,
): ConfigOf<Table> {
  const problems: string[] = [];
  const values = new Map<string, unknown>(source === undefined ? [] : readFile(table, source, problems));
  for (const [name, row] of Object.entries(table)) {
    // A list of mappings can only be set in a file.
    if ('items' in row.kind) continue;
    const variable = environmentName(row.key);
    const flag = flagName(row);
    const given = [
      { from: variable, text: environment[variable] },
      { from: `--${flag}`, text: flags[flag] },
    ];
    for (const { from, text } of given) {
      if (text === undefined) continue;
      const value = parseText(row.kind, text);
      if (value !== undefined) values.set(name, value);
      else problems.push(`${from}: ${row.kind.accepts}`);
    }
  }
  if (problems.length > 0) throw new RollcallError('config_invalid', { problems });
  return Object.fromEntries(values) as ConfigOf<Table>;
}

/** Parses the text of a variable or flag. Text that consists of digits is also tried as a number. */
function parseText<Value>(kind: ConfigKind<Value>, text: string): Value | undefined {
  return kind.parse(text) ?? (/^\d{1,15}$/.test(text) ? kind.parse(Number(text)) : undefined);
}

/** Parses a YAML value. Digits mean the same with and without quotes, as in `host: 007` and `incarnation: "2"`. */
function parseNode<Value>(kind: ConfigKind<Value>, node: Node | null): Value | undefined {
  const written = isScalar(node) ? (node.source ?? '') : '';
  return kind.parse(node?.toJSON() as unknown) ?? (/^\d+$/.test(written) ? parseText(kind, written) : undefined);
}

/** Returns the flag for a key, without leading dashes. For example, `first_use.min_age` gives `first-use-min-age`. */
export function flagName({ key, flag }: Pick<ConfigKey, 'key' | 'flag'>): string {
  return flag ?? key.replaceAll(/[._]/g, '-');
}

/** Yields the table name and parsed value of each valid key in the file, and adds all errors to `problems`. */
function* readFile(table: ConfigTable, { file, text }: ConfigSource, problems: string[]): Generator<[string, unknown]> {
  const lines = new LineCounter();
  const at = (node: { range?: readonly number[] | null | undefined } | null | undefined) =>
    `${file}:${lines.linePos(node?.range?.[0] ?? 0).line}`;
  const [top = null, second] = parseDocuments({ file, text }, lines, problems);
  if (second !== undefined) problems.push(`${at(second)}: more than one document`);
  const byKey = new Map(Object.entries(table).map(([name, row]) => [row.key, { name, row }]));
  const sections = new Set([...byKey.keys()].filter((key) => key.includes('.')).map((key) => key.split('.')[0]));
  const seen = new Set<string>();

  function* readKeys(node: Node | null, prefix: string): Generator<[string, unknown]> {
    if (isBlank(node)) return;
    if (!isMap(node)) {
      problems.push(
        `${at(node)}: ${prefix === '' ? 'the file' : prefix.slice(0, -1)}: must be a mapping of keys to values`,
      );
      return;
    }
    for (const pair of node.items) {
      const key = `${prefix}${isScalar(pair.key) ? String(pair.key.value) : ''}`;
      if (prefix === '' && sections.has(key)) yield* readKeys(pair.value as Node | null, `${key}.`);
      else yield* readKey(currentKey(key, byKey), pair as Pair<Node, Node | null>);
    }
  }

  function* readKey(key: string, { key: keyNode, value }: Pair<Node, Node | null>): Generator<[string, unknown]> {
    const known = byKey.get(key);
    if (known === undefined) {
      problems.push(`${at(keyNode)}: ${shownKey(key)}: ${unknownKey(key, [...byKey.keys()])}`);
      return;
    }
    // The YAML parser does not see `first_use.min_age` and `first_use: { min_age }` as duplicates.
    if (seen.has(key)) problems.push(`${at(keyNode)}: ${key}: duplicate key`);
    seen.add(key);
    const { kind } = known.row;
    if (isLeftOut(kind, value)) return;
    if ('items' in kind) {
      const report: Report = (item, itemKey, problem) => problems.push(`${at(item)}: ${itemKey}: ${problem}`);
      const items = kind.readItems(value ?? keyNode, key, report);
      if (items !== undefined) yield [known.name, items];
      return;
    }
    const parsed = parseNode(kind, value);
    if (parsed === undefined) problems.push(`${at(value ?? keyNode)}: ${key}: ${kind.accepts}`);
    else yield [known.name, parsed];
  }
  yield* readKeys(top, '');
}
