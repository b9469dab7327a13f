/**
 * Evaluates the rules of pg_hba.conf, to find clients that can connect with the current login role but would be
 * rejected with the role that a rotation moves them to. Such a line is called "closed". The issuer uses this for
 * warnings and checks (`hba.ts`), and the setup uses it to suggest additional lines (`hba-lines.ts`).
 */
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
  /** The line's options, limited to those about client certificates. */
  readonly options?: readonly string[];
}

export interface HbaRole {
  readonly name: string;
  /** The role itself, and all roles that it is a member of. */
  readonly groups: readonly string[];
}

/** The authentication methods under which a client can connect with just the user name and password in the secret. */
export const METHODS: ReadonlySet<string | undefined> = new Set(['scram-sha-256', 'md5', 'password', 'trust']);
/** Matches the entries in the database column that are keywords or regular expressions instead of names. */
const NO_DATABASE_NAME = /^(?:all|sameuser|samerole|samegroup|replication|\/.*)$/;

/** The kinds of connection that each type of line matches. */
const TRANSPORTS: Readonly<Record<string, readonly string[]>> = {
  local: ['local'],
  host: ['tls', 'plain'],
  hostssl: ['tls'],
  hostnossl: ['plain'],
  hostnogssenc: ['tls', 'plain'],
};

/**
 * Returns the lines that let a client connect as `from` but not as `to`. If an earlier line is what keeps `to` out,
 * that line is returned instead. The function simulates a client from the network of each line, for `dbname` and each
 * database on that line. As in the server, the first matching line decides.
 */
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

/** Describes the addresses that a line matches, for a message. */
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
    // PostgreSQL's regular expressions have syntax that JavaScript lacks.
    return false;
  }
}

/**
 * Returns a test for whether this line matches every address that another line matches. Host names are not resolved.
 */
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

/** Returns the prefix length of an IPv4 or IPv6 netmask. */
function prefixOf(netmask: string): number {
  const radix = netmask.includes(':') ? 16 : 10;
  const bits = netmask.split(/[.:]/).map((part) => Number.parseInt(part || '0', radix).toString(2));
  return bits.join('').replaceAll('0', '').length;
}
