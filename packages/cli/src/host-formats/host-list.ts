/**
 * Shared code for the parsers of host files, such as CSV files and Ansible inventories, from which an operator imports
 * hosts into the hub. A parser adds each host or problem to a `HostList`, so that all problems are reported together.
 */
import { RollcallError } from '@rollcall/core/errors';
import { isHostId, withoutRootDot } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { UNDECODED } from '@rollcall/core/text';
import { printable } from '@rollcall/core/wording';

export interface HostInFile {
  /** The host's location in the file, for messages: `line 3`, `entry 2` or `group web`. */
  readonly place: string;
  readonly host: string;
  readonly address?: string;
}

/** The API's length limits. Most other validation is left to the hub, because it needs the list of known hosts. */
const MAX_CHARACTERS = { host: 200, address: 300 } as const;
/**
 * The maximum number of names to expand, counting repetitions. Without it, a file that repeats a large range would take
 * minutes.
 */
const MAX_NAMES = 20 * limits.importedHosts;
const LISTED_IGNORED = 12;

/** Titles of the column with the host id, best first. */
const HOST_TITLES = [
  'host',
  'hostid',
  'hostname',
  'hosts',
  'hostnames',
  'fqdn',
  'servername',
  'computername',
  'nodename',
  'name',
];

/** Matches Rollcall's own range `[1-40]`, and Ansible's `[01:40]`, `[1:40:2]` and `[a:f]`. */
const RANGE = /\[(?:(\d{1,9})[-:](\d{1,9})|([a-zA-Z]):([a-zA-Z]))(?::([1-9]\d{0,8}))?\]/;

/**
 * Collects the hosts and problems of one file. Its methods throw `host_file_invalid` as soon as the number of hosts or
 * problems exceeds `limits.importedHosts`.
 */
export class HostList {
  readonly #hosts: HostInFile[] = [];
  readonly #problems: string[] = [];
  readonly #ignored = new Set<string>();
  readonly #expanded = new Set<string>();
  #names = 0;

  /**
   * Adds a host, without the trailing dot of its name. Records a problem instead if the host is empty, or if the host
   * or address is too long or not UTF-8.
   */
  add(place: string, host: string, address = ''): void {
    if (host === '') this.problem(place, 'host is empty');
    else if (host.length > MAX_CHARACTERS.host) this.problem(place, 'host is too long');
    else if (address.length > MAX_CHARACTERS.address) this.problem(place, 'address is too long');
    else if (`${host}${address}`.includes(UNDECODED)) this.problem(place, 'not UTF-8');
    else this.#hosts.push({ place, host: withoutRootDot(host), ...(address === '' ? {} : { address }) });
    if (this.#hosts.length > limits.importedHosts) {
      throw invalidHostFile([`the file has more than ${limits.importedHosts} hosts`]);
    }
  }

  /**
   * Adds each host that a pattern such as `web-[01:20]` expands to, ignoring an SSH port. A host that several patterns
   * match is added once. Records a problem if the pattern is invalid.
   */
  addPattern(place: string, pattern: string): void {
    const name = pattern.replace(/:\d{1,5}$/, '');
    if (name !== pattern) this.ignore('ports');
    if (name.length > MAX_CHARACTERS.host || !this.#expand(place, name)) {
      this.problem(place, 'expected a host id, or a range such as web-[01:20]');
    }
  }

  /** Records a problem at a location in the file, which makes `finish` throw. */
  problem(place: string, what: string): void {
    this.#problems.push(`${place}: ${what}`);
    if (this.#problems.length > limits.importedHosts) throw invalidHostFile(this.#problems);
  }

  /** Records that a part of the file, such as a column, is not imported. `finish` mentions it in a note. */
  ignore(what: string): void {
    if (this.#ignored.size < LISTED_IGNORED) this.#ignored.add(printable(what.slice(0, 40)));
  }

  /**
   * Returns the hosts, and calls `note` with what was ignored. Throws `host_file_invalid` if there are problems or no
   * hosts.
   */
  finish(note: (text: string) => void): HostInFile[] {
    if (this.#problems.length > 0) throw invalidHostFile(this.#problems);
    if (this.#hosts.length === 0) throw invalidHostFile(['the file contains no hosts']);
    const more = this.#ignored.size === LISTED_IGNORED ? ', …' : '';
    if (this.#ignored.size > 0) note(`ignored ${[...this.#ignored].join(', ')}${more}`);
    return this.#hosts;
  }

  /** Expands the ranges recursively and adds the hosts. Returns `false` for an empty range or an invalid host id. */
  #expand(place: string, pattern: string): boolean {
    this.#names += 1;
    if (this.#names > MAX_NAMES) throw invalidHostFile([`the file repeats its hosts more than ${MAX_NAMES} times`]);
    const [range, first, last, from = '', to = '', step = '1'] = RANGE.exec(pattern) ?? [];
    if (range === undefined) return this.#addOnce(place, withoutRootDot(pattern));
    const [start, end] = first === undefined ? [from.charCodeAt(0), to.charCodeAt(0)] : [Number(first), Number(last)];
    for (let at = start; at <= end; at += Number(step)) {
      const part = first === undefined ? String.fromCharCode(at) : String(at).padStart(first.length, '0');
      if (!this.#expand(place, pattern.replace(range, part))) return false;
    }
    return start <= end;
  }

  #addOnce(place: string, host: string): boolean {
    if (!isHostId(host)) return false;
    if (!this.#expanded.has(host)) this.add(place, host);
    this.#expanded.add(host);
    return true;
  }
}

export interface Columns {
  /** The index of the column with the host id. */
  readonly host: number;
  /** The index of the column with the address, or -1 if there is none. */
  readonly address: number;
  /** Whether the title of the host or address column occurs twice. */
  readonly hasDuplicate: boolean;
  /** The titles of the remaining columns. */
  readonly others: readonly string[];
}

/**
 * Finds the host and address columns among column titles or the keys of an object, ignoring case, spaces, `_` and `-`.
 * Returns `undefined` if there is no host column.
 */
export function findColumns(titles: readonly string[]): Columns | undefined {
  const names = titles.map((title) => title.toLowerCase().replaceAll(/[\s_-]/g, ''));
  const title = HOST_TITLES.find((each) => names.includes(each));
  if (title === undefined) return undefined;
  const host = names.indexOf(title);
  const address = names.indexOf('address');
  const hasDuplicate = host !== names.lastIndexOf(title) || address !== names.lastIndexOf('address');
  return {
    host,
    address,
    hasDuplicate,
    others: titles.filter((each, at) => each !== '' && at !== host && at !== address),
  };
}

/** Creates the error that lists the problems of a host file. */
export function invalidHostFile(problems: readonly string[]): RollcallError<'host_file_invalid'> {
  return new RollcallError('host_file_invalid', { problems });
}
