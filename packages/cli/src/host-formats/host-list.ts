/** Collects the hosts and the problems that the reader of a format finds. */
import { RollcallError } from '@rollcall/core/errors';
import { isHostId, withoutRootDot } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { UNDECODED } from '@rollcall/core/text';
import { printable } from '@rollcall/core/wording';

export interface HostInFile {
  /** `line 3`, `entry 2` or `group web`. */
  readonly place: string;
  readonly host: string;
  readonly address?: string;
}

/** The API's length limits. The hub validates the rows, because that needs the registry. */
const MAX_CHARACTERS = { host: 200, address: 300 } as const;
/** Includes repetitions. Without this limit, a file that repeats a large range would take minutes. */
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

/** Our `[1-40]`, and Ansible's `[01:40]`, `[1:40:2]` and `[a:f]`. */
const RANGE = /\[(?:(\d{1,9})[-:](\d{1,9})|([a-zA-Z]):([a-zA-Z]))(?::([1-9]\d{0,8}))?\]/;

export class HostList {
  readonly #hosts: HostInFile[] = [];
  readonly #problems: string[] = [];
  readonly #ignored = new Set<string>();
  readonly #expanded = new Set<string>();
  #names = 0;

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

  /** Expands ranges and drops an SSH port. A host that is in several groups is added once. */
  addPattern(place: string, pattern: string): void {
    const name = pattern.replace(/:\d{1,5}$/, '');
    if (name !== pattern) this.ignore('ports');
    if (name.length > MAX_CHARACTERS.host || !this.#expand(place, name)) {
      this.problem(place, 'expected a host id, or a range such as web-[01:20]');
    }
  }

  problem(place: string, what: string): void {
    this.#problems.push(`${place}: ${what}`);
    if (this.#problems.length > limits.importedHosts) throw invalidHostFile(this.#problems);
  }

  ignore(what: string): void {
    if (this.#ignored.size < LISTED_IGNORED) this.#ignored.add(printable(what.slice(0, 40)));
  }

  finish(note: (text: string) => void): HostInFile[] {
    if (this.#problems.length > 0) throw invalidHostFile(this.#problems);
    if (this.#hosts.length === 0) throw invalidHostFile(['the file contains no hosts']);
    const more = this.#ignored.size === LISTED_IGNORED ? ', …' : '';
    if (this.#ignored.size > 0) note(`ignored ${[...this.#ignored].join(', ')}${more}`);
    return this.#hosts;
  }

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
  readonly host: number;
  /** -1 if there is none. */
  readonly address: number;
  readonly hasDuplicate: boolean;
  readonly others: readonly string[];
}

/** Finds host and address among the titles of columns or the keys of an object. */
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

export function invalidHostFile(problems: readonly string[]): RollcallError<'host_file_invalid'> {
  return new RollcallError('host_file_invalid', { problems });
}
