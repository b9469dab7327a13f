/** JSON and YAML: a list of host ids or of objects, or the groups of an Ansible inventory. */
import { isRollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import { parseYamlData } from '@rollcall/protocol';
import { findColumns, type HostList, invalidHostFile } from './host-list.ts';

type Mapping = Readonly<Record<string, unknown>>;

/** The YAML parser needs far more time and memory for a byte than the other readers. */
const YAML_MAX_CHARACTERS = 262_144;
const STRING_OR_NUMBER = /("[^"\\]*(?:\\.[^"\\]*)*"?)|-?\d[\d.eE+-]*/gs;

export function readJson(text: string, list: HostList): void {
  try {
    // Our JSON parser refuses fractions. Numbers only occur in fields that are ignored.
    readDocument(parseJson(text.replaceAll(STRING_OR_NUMBER, (_, string?: string) => string ?? '0')), list);
  } catch (error) {
    if (!isRollcallError(error, 'malformed_json')) throw error;
    list.problem('the file', 'invalid JSON or duplicate key');
  }
}

export function readYaml(text: string, list: HostList): void {
  if (text.length > YAML_MAX_CHARACTERS) {
    throw invalidHostFile(['the file: more than 256 KiB of YAML; import the output of `ansible-inventory --list`']);
  }
  const parsed = parseYamlData(text);
  if ('problem' in parsed) list.problem(`line ${parsed.line}`, parsed.problem);
  else readDocument(parsed.value, list);
}

function readDocument(document: unknown, list: HostList): void {
  const entries = decode.isObject(document) ? document['hosts'] : document;
  if (Array.isArray(entries)) for (const [at, entry] of entries.entries()) readEntry(entry, `entry ${at + 1}`, list);
  else if (decode.isObject(document) && Object.values(document).some(decode.isObject)) readGroups(document, list);
  else list.problem('the file', 'expected a list of hosts or an Ansible inventory');
}

function readEntry(entry: unknown, place: string, list: HostList): void {
  const fields = decode.isObject(entry) ? entry : { host: entry };
  const columns = findColumns(Object.keys(fields));
  if (columns === undefined || columns.hasDuplicate) {
    list.problem(place, 'expected one field host');
    return;
  }
  for (const other of columns.others) list.ignore(`field ${other}`);
  const values = Object.values(fields);
  const host = values[columns.host];
  const address = values[columns.address] ?? '';
  if (typeof host !== 'string') list.problem(place, 'host must be a string');
  else if (typeof address !== 'string') list.problem(place, 'address must be a string');
  else list.add(place, host.trim(), address.trim());
}

/** `hosts` is a mapping in an inventory file, and a list in the output of `ansible-inventory --list`. */
function readGroups(document: Mapping, list: HostList): void {
  // A set visits what is added during the loop, and ends a cycle of YAML aliases.
  const levels = new Set([document]);
  for (const groups of levels) {
    for (const [name, group] of Object.entries(groups)) {
      if (!decode.isObject(group) || name === '_meta') continue;
      readGroup(group, `group ${name.slice(0, 40)}`, list);
      if (decode.isObject(group['children'])) levels.add(group['children']);
    }
  }
}

function readGroup(group: Mapping, place: string, list: HostList): void {
  if (Object.keys(group).some((key) => !['hosts', 'children', 'vars'].includes(key))) {
    list.problem(place, 'expected only hosts, children and vars');
  }
  const { hosts } = group;
  for (const host of decode.isObject(hosts) ? Object.keys(hosts) : [hosts ?? []].flat()) {
    list.addPattern(place, typeof host === 'string' ? host : '');
  }
}
