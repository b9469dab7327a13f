/**
 * Reads a list of mappings in a configuration file, such as the agent's `token_files`. An `ItemTable` describes the
 * keys of one item. This file also has the helpers for blank values and unknown keys that other YAML readers share.
 */

import type { ConfigKind, ItemKey, ItemOf, ItemTable } from '@rollcall/platforms/internal/settings';
import { isCollection, isMap, isScalar, isSeq, type Node } from 'yaml';

export type { ItemKey, ItemOf, ItemTable };

/** A problem with one key of the item at `index`. */
export interface ItemProblem {
  readonly index: number;
  /** The name of the key's row in the table, which can differ from the key in the file. */
  readonly name: string;
  readonly problem: string;
}

/** Reports a problem at a YAML node. */
export type Report = (node: Node | null | undefined, key: string, problem: string) => void;

export interface ConfigList<Item> {
  readonly items: ItemTable;
  /** Returns the items of the list at `node`, or `undefined` if it reported any problem. */
  readonly readItems: (node: Node | null, key: string, report: Report) => readonly Item[] | undefined;
}

/**
 * Returns the reader for a list whose items have the keys in `items`. It validates in stages, and stops after the first
 * stage with a problem: the individual keys, then `problemsOf` for each item, and then `problemsOfAll` for the items
 * that `build` has produced.
 */
export function listOf<const Table extends ItemTable, Item>(
  items: Table,
  shape: {
    readonly maxItems: number;
    /** Finds conflicts within one item. */
    readonly problemsOf: (
      item: ItemOf<Table>,
    ) => readonly { readonly name: keyof Table & string; readonly problem: string }[];
    readonly build: (item: ItemOf<Table>) => Item;
    /** Finds conflicts between items. */
    readonly problemsOfAll: (items: readonly Item[]) => readonly ItemProblem[];
  },
): ConfigList<Item> {
  return {
    items,
    readItems: (node, key, report) => {
      let hasFailed = false;
      const fail: Report = (...args) => {
        hasFailed = true;
        report(...args);
      };
      if (!isSeq(node) || node.items.length > shape.maxItems) {
        fail(node, key, `must be a list of at most ${shape.maxItems} mappings, each starting with a dash`);
        return undefined;
      }
      const read = node.items.map((item) => readItem(items, item as Node | null, key, fail));
      const keyed = (index: number, name: string) =>
        [read[index]?.nodes.get(name), `${key}.${items[name]?.key}`] as const;
      for (const [index, { values }] of read.entries()) {
        const found = hasFailed ? [] : shape.problemsOf(values as ItemOf<Table>);
        for (const { name, problem } of found) fail(...keyed(index, name), problem);
      }
      if (hasFailed) return undefined;
      const built = read.map(({ values }) => shape.build(values as ItemOf<Table>));
      for (const { index, name, problem } of shape.problemsOfAll(built)) fail(...keyed(index, name), problem);
      return hasFailed ? undefined : built;
    },
  };
}

interface ReadItem {
  readonly values: Readonly<Record<string, unknown>>;
  readonly nodes: ReadonlyMap<string, Node | null>;
}

function readItem(table: ItemTable, node: Node | null, key: string, report: Report): ReadItem {
  const values = new Map<string, unknown>();
  const nodes = new Map<string, Node | null>();
  if (!isMap<Node, Node | null>(node)) {
    report(node, key, 'must be a list of mappings, each starting with a dash');
    return { values: {}, nodes };
  }
  for (const pair of node.items) {
    const text = isScalar(pair.key) ? String(pair.key.value) : '';
    const [name, row] = Object.entries(table).find(([, known]) => known.key === text) ?? [];
    if (name === undefined || row === undefined) {
      const known = Object.values(table).map((row) => row.key);
      report(pair.key, `${key}.${shownKey(text)}`, unknownKey(text, known));
      continue;
    }
    if (isLeftOut(row.kind, pair.value)) continue;
    const value = row.kind.parse(pair.value?.toJSON() as unknown);
    nodes.set(name, pair.value ?? pair.key);
    if (value === undefined) report(pair.value ?? pair.key, `${key}.${text}`, row.kind.accepts);
    values.set(name, value);
  }
  for (const [name, row] of Object.entries(table)) {
    const isRequired = row.isRequired ?? (row.isRequiredWithout !== undefined && !values.has(row.isRequiredWithout));
    if (isRequired && !values.has(name)) report(node, `${key}.${row.key}`, 'is missing');
  }
  return { values: Object.fromEntries(values), nodes };
}

/** Returns whether a YAML value is empty, `~` or `null`. */
export function isBlank(node: Node | null): boolean {
  return node === null || (isScalar(node) && node.value === null);
}

/**
 * Returns whether the value is a list or mapping whose entries were all removed or commented out. Such a value is
 * treated like an absent key.
 */
export function isLeftOut(kind: ConfigKind<unknown> | ConfigList<unknown>, node: Node | null): boolean {
  if ('items' in kind) return isBlank(node);
  if (kind.isAbsentIfEmpty) return isBlank(node) || (isCollection(node) && node.items.length === 0);
  return isBlank(node) && kind.parse([]) !== undefined;
}

/** The spellings that look like a key: `probe_url2` or `Probe-url`, `probeUrl` or `probeURL`, and `PROBE_URL`. */
const KEY_STYLES = [
  /^[A-Z]?[a-z_.]+(?:[ -][a-z]+){0,2}\d?$/,
  /^[a-z_.]{3,}(?:[A-Z][a-z]{2,}){0,3}(?:URL|ID)?$/,
  /^[A-Z]{2,12}(?:_[A-Z]{2,12}){0,3}$/,
];

/**
 * Returns an unknown key as an error may show it. It could be a misplaced secret, so it is cut to four characters
 * unless it looks like a key.
 */
export function shownKey(key: string): string {
  return key.length <= 40 && KEY_STYLES.some((style) => style.test(key)) ? key : `${key.slice(0, 4)}…`;
}

/**
 * Returns the error message for an unknown key. It suggests a known key that differs only in case or separators, and
 * otherwise lists all valid keys.
 */
export function unknownKey(key: string, known: readonly string[]): string {
  const near = known.find(
    (candidate) => candidate.replaceAll(/[._]/g, '') === key.replaceAll(/[._-]/g, '').toLowerCase(),
  );
  return near === undefined
    ? `unknown; valid keys are ${[...known].sort().join(', ')}`
    : `unknown; did you mean ${near}?`;
}
