/** Finds the lines of pg_hba.conf whose callers would be refused under another login. */
import { BlockList, isIP } from 'node:net';

/** A row of `pg_hba_file_rules`. */
export interface HbaRule {
  readonly line: number;
  readonly type: string;
  readonly databases: readonly string[];
  readonly users: readonly string[];
  readonly address: string | null;
  readonly netmask: string | null;
  readonly method: string;
  /** Only those about client certificates. */
  readonly options?: readonly string[];
}

export interface HbaRole {
  readonly name: string;
  /** All roles that it is a member of, and itself. */
  readonly groups: readonly string[];
}

/** With any other method, a caller does not get in by the credential. */
export const METHODS: ReadonlySet<string | undefined> = new Set(['scram-sha-256', 'md5', 'password', 'trust']);
const NO_DATABASE_NAME = /^(?:all|sameuser|samerole|samegroup|replication|\/.*)$/;

const TRANSPORTS: Readonly<Record<string, readonly string[]>> = {
  local: ['local'],
  host: ['tls', 'plain'],
  hostssl: ['tls'],
  hostnossl: ['plain'],
  hostnogssenc: ['tls', 'plain'],
};

/** Imagines callers from the network of each line. As in the server, the first line that matches decides. */
export function findClosedLines(rules: readonly HbaRule[], from: HbaRole, to: HbaRole, dbname: string): HbaRule[] {
  const relevant = rules.filter((rule) => hasUser(rule, from) || hasUser(rule, to));
  if (relevant.every((rule) => hasUser(rule, from) === hasUser(rule, to) && !rule.databases.includes('sameuser')))
    return [];
  const closed = new Set<HbaRule>();
  const networks = relevant.map((rule) => ({ rule, covers: coverOf(rule) }));
  for (const origin of relevant) {
    const covering = networks.filter(({ covers }) => covers(origin)).map(({ rule }) => rule);
    for (const database of [dbname, ...origin.databases.filter((name) => !NO_DATABASE_NAME.test(name))]) {
      for (const transport of TRANSPORTS[origin.type] ?? []) {
        const [before, after] = [from, to].map((role) =>
          covering.find(
            (rule) =>
              TRANSPORTS[rule.type]?.includes(transport) && hasUser(rule, role) && hasDatabase(rule, role, database),
          ),
        );
        if (before === undefined || !METHODS.has(before.method) || METHODS.has(after?.method)) continue;
        closed.add(after !== undefined && rules.indexOf(after) < rules.indexOf(before) ? after : before);
      }
    }
  }
  return [...closed];
}

export function networkOf({ address, netmask }: HbaRule): string {
  if (address === 'all') return 'any address';
  return netmask === null ? (address ?? 'the Unix socket') : `${address}/${prefixOf(netmask)}`;
}

function hasUser({ users }: HbaRule, { name, groups }: HbaRole): boolean {
  return users.some((word) => (word.startsWith('+') ? groups.includes(word.slice(1)) : matches(word, name)));
}

function hasDatabase({ databases }: HbaRule, { name, groups }: HbaRole, database: string): boolean {
  return databases.some((word) => {
    if (word === 'sameuser') return database === name;
    return word === 'samerole' || word === 'samegroup' ? groups.includes(database) : matches(word, database);
  });
}

function matches(word: string, name: string): boolean {
  if (!word.startsWith('/')) return word === 'all' || word === name;
  try {
    return new RegExp(word.slice(1)).test(name);
  } catch {
    // The server's dialect has more forms.
    return false;
  }
}

/** Whether the line matches every address of another one. Host names are not resolved. */
function coverOf({ address, netmask }: HbaRule): (other: HbaRule) => boolean {
  if (address === null || netmask === null) return (other) => address === 'all' || other.address === address;
  const network = new BlockList();
  const prefix = prefixOf(netmask);
  const family = isIP(address) === 6 ? 'ipv6' : 'ipv4';
  network.addSubnet(address, prefix, family);
  return (other) =>
    other.netmask === null
      ? prefix === 0 && family === 'ipv4'
      : prefixOf(other.netmask) >= prefix && network.check(other.address ?? '', family);
}

function prefixOf(netmask: string): number {
  const radix = netmask.includes(':') ? 16 : 10;
  const bits = netmask.split(/[.:]/).map((part) => Number.parseInt(part || '0', radix).toString(2));
  return bits.join('').replaceAll('0', '').length;
}
