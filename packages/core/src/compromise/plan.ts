/**
 * Builds and updates the checklist for a compromised host, whose items are what must be revoked, rotated or decided.
 * `openCompromise` lists the credentials with which the intruder could join other hosts. `addSuspects` lists the hosts
 * that did join that way. `planCompromise` adds the secrets and access of evicted hosts, and closes items according to
 * operators' decisions and the hub's observations. All functions are pure, and the hub carries out the result.
 */
import { RollcallError } from '../errors.ts';
import {
  type Compromise,
  type Facts,
  type Item,
  idOf,
  isOpen,
  isReported,
  itemKinds,
  type Join,
  type Knowledge,
  type Outcome,
  type ReportCause,
} from './compromise.ts';

export const DEFAULT_WINDOW_MS = 7_200_000; // 2 h

/** What an operator decides with `--trust`, `--evict` and `--done`. */
export interface Decisions {
  readonly trust?: readonly string[] | undefined;
  readonly evict?: readonly string[] | undefined;
  /** The ids of the items to mark as done. */
  readonly done?: readonly string[] | undefined;
}

/** Returns whether the operator has specified any host to trust or evict, or any item to mark as done. */
export function hasDecisions({ trust = [], evict = [], done = [] }: Decisions): boolean {
  return trust.length + evict.length + done.length > 0;
}

/**
 * Returns whether a `host compromised` request starts a new report, rather than continuing the stored checklist.
 * `incarnation` is the host's current one, which increases when a machine joins under the same id.
 * `again` says whether the request is about a machine that has joined since the last report. Clients before 0.6 omit
 * it, and expect that machine to be locked out, unless they are sending decisions for a checklist with open items.
 */
export function isNewReport(
  stored: Compromise | undefined,
  incarnation: number,
  decisions: Decisions,
  again?: boolean,
): boolean {
  if (stored === undefined) return true;
  if (again === true) return incarnation !== stored.incarnation;
  const request = stored.items.find((item) => item.kind === 'report' && isOpen(item));
  if (request !== undefined) return decisions.done?.includes(idOf(request)) !== true;
  if (again === false && isReported(stored)) return false;
  const isFollowUp = stored.items.some(isOpen) && hasDecisions(decisions);
  return incarnation > stored.incarnation && !isFollowUp;
}

/**
 * Returns a checklist that asks an operator to report the host, keeping the open items of `stored`. Its incarnation is
 * below all others, so that the operator's report always counts as new.
 */
export function requestReport(
  host: string,
  cause: ReportCause,
  atMs: number,
  stored: Compromise | undefined,
): Compromise {
  const items = merge(stored?.items.filter(isOpen) ?? [], [{ kind: 'report', name: host, cause }]);
  return {
    sinceMs: 0,
    windowMs: DEFAULT_WINDOW_MS,
    ways: [],
    ...stored,
    host,
    incarnation: -1,
    reportedAtMs: atMs,
    items,
  };
}

/**
 * Returns the initial checklist of a new report, with an item for each pool token and platform identity that the
 * intruder could use to join. `earlier` are the items of the last report about this host id, and the open ones are
 * kept.
 */
export function openCompromise(
  report: Omit<Compromise, 'items'>,
  earlier: readonly Item[],
  poolTokens: Facts['poolTokens'],
): Compromise {
  const ways = report.ways.flatMap((way): Item[] => {
    if (way.method === 'jwt') return [{ kind: 'platform', name: report.host }];
    if (way.method === 'join-token' || way.closedAtMs !== undefined) return [];
    const revoked = poolTokens.get(way.pool) ?? [];
    return revoked.length === 0 ? [] : [{ kind: 'pool-token', name: way.pool, revoked }];
  });
  const unfinished = earlier.filter((item) => isOpen(item) && item.kind !== 'report');
  return { ...report, items: merge(unfinished, ways) };
}

/**
 * Adds an item for each host that joined with one of the compromised host's credentials while the intruder could use
 * it. Hosts that an operator has already decided on keep their outcome. `joins` must be sorted oldest first.
 */
export function addSuspects(compromise: Compromise, joins: readonly Join[]): Compromise {
  const { host, ways, items, sinceMs, reportedAtMs } = compromise;
  // A pool keeps its JWT rule, so the intruder can join until the machine's identity is revoked at the platform.
  const jwtUntilMs = Math.max(
    ...items.filter(({ kind }) => kind === 'platform').map(({ outcome }) => outcome?.atMs ?? Infinity),
  );
  const decided = new Set(items.filter((item) => item.kind === 'host' && !isOpen(item)).map(({ name }) => name));
  const suspects = ways.flatMap((way) => {
    const isToken = way.method === 'join-token';
    const names = new Set(isToken ? way.hosts : []);
    const untilMs =
      way.method === 'jwt'
        ? jwtUntilMs
        : Math.min(reportedAtMs, isToken ? way.expiresAtMs : (way.closedAtMs ?? Infinity));
    return joins
      .filter((join) => (join.method ?? way.method) === way.method && join.atMs >= sinceMs && join.atMs <= untilMs)
      .filter((join) => (isToken ? names.has(join.host) : join.pool === way.pool))
      .filter((join) => join.host !== host && !decided.has(join.host))
      .map((join): Item => ({ kind: 'host', name: join.host, join }));
  });
  const kept = items.filter((item) => item.kind !== 'host' || !isOpen(item) || item.join.atMs >= sinceMs);
  return { ...compromise, items: merge(kept, suspects) };
}

/**
 * Returns the checklist after these decisions, which `by` made. It also adds items for what the evicted hosts knew, and
 * closes the items that `facts` show to be done.
 * Throws `compromise_item_unknown` for a name that is not on the checklist, so that a typo cannot evict a healthy host.
 * Throws `usage` if a host is both trusted and evicted.
 */
export function planCompromise(before: Compromise, facts: Facts, decisions: Decisions = {}, by = 'hub'): Compromise {
  const trust = new Set(decisions.trust);
  const evict = new Set(decisions.evict);
  const done = new Set(decisions.done);
  const byJwt = before.items.flatMap((item): Item[] =>
    item.kind === 'host' && item.join.method === 'jwt' && facts.evicted.has(item.name)
      ? [{ kind: 'platform', name: item.name }]
      : [],
  );
  const known = [...facts.evicted.values()].flatMap((knowledge) => itemsOf(knowledge, facts));
  // With the master key, the intruder can publish a key for any host whose key the hub has not pinned yet.
  const mayHavePin = facts.firstUseHosts.length > 0 && known.some((item) => idOf(item) === 'secret:master');
  const pins: Item[] = mayHavePin ? [{ kind: 'pins', name: 'first-use' }] : [];
  const listed = merge(before.items, [...byJwt, ...pins, ...known]);
  assertListed(listed, [...trust, ...evict], [...done]);

  // Until a login was replaced, the intruder could use it to read each new version, so all current versions count as
  // leaked.
  const readSince = listed.flatMap((item) => {
    const isLogin = item.kind === 'issuer-login' || item.kind === 'store-login';
    const isNewlyReplacedLogin = isLogin && isOpen(item) && done.has(idOf(item));
    return isNewlyReplacedLogin ? secretItem(item.secret, Infinity, facts) : [];
  });
  const outcomeOf = (item: Item): Outcome | undefined => {
    const atMs = facts.nowMs;
    if (item.kind === 'host' && facts.evicted.has(item.name)) return { how: 'evicted', by, atMs };
    if (item.outcome !== undefined) return item.outcome;
    if (item.kind === 'host' && trust.has(item.name)) return { how: 'trusted', by, atMs };
    if (isSeenDone(item, facts)) return { how: 'seen', by: 'hub', atMs };
    return done.has(idOf(item)) ? { how: 'declared', by, atMs } : undefined;
  };
  return { ...before, items: merge(listed, readSince).map((item) => ({ ...item, outcome: outcomeOf(item) })) };
}

/** Returns the items for the secrets, issuers, stores and certificates of one evicted host. */
function itemsOf(knowledge: Knowledge, facts: Facts): Item[] {
  const { host, secrets, issuers, stores, certificates, lostCertificatesUntilMs: untilMs } = knowledge;
  return [
    ...secrets.flatMap(({ name, upTo }) => secretItem(name, upTo, facts)),
    ...issuers.flatMap(({ secret, hasLogin }): Item[] => [
      ...(hasLogin ? [{ kind: 'issuer-login', name: secret, secret, host } as const] : []),
      { kind: 'issuer', name: secret, secret, host },
      ...secretItem(secret, Infinity, facts),
    ]),
    ...stores.flatMap(({ secret, name, uri }): Item[] => [
      { kind: 'store-login', name: `${host}/${name}`, secret, host, uri },
      { kind: 'store', name: `${host}/${name}`, secret, host, uri },
      ...secretItem(secret, Infinity, facts),
    ]),
    ...(certificates === undefined ? [] : [{ kind: 'certificates', name: host, ...certificates } as const]),
    ...(untilMs === undefined ? [] : [{ kind: 'root', name: 'restored', untilMs } as const]),
  ];
}

/**
 * Returns the item for a secret that leaked up to version `upTo`, or no item if none of those versions is still
 * accepted.
 */
function secretItem(name: string, upTo: number, facts: Facts): Item[] {
  const item: Item = { kind: 'secret', name, upTo: Math.min(upTo, facts.secrets.get(name)?.highest ?? 0) };
  return isSeenDone(item, facts) ? [] : [item];
}

/** Returns whether the facts show that the item is done, so that no operator has to confirm it. */
function isSeenDone(
  item: Item,
  { secrets, poolTokens, orphanedStores, firstUseHosts, evicted, isHostActive, nowMs, isRestoredRootReplaced }: Facts,
): boolean {
  switch (item.kind) {
    case 'report':
      return item.cause === 'revoked_join' && isHostActive;
    case 'pool-token':
      return poolTokens.get(item.name)?.some((id) => !item.revoked.includes(id)) ?? true;
    case 'issuer': {
      const host = secrets.get(item.secret)?.issuerHost;
      return !secrets.has(item.secret) || (host !== undefined && !evicted.has(host));
    }
    case 'pins':
      return firstUseHosts.length === 0;
    case 'store':
      return !evicted.has(item.host) && !orphanedStores.has(item.name);
    case 'secret': {
      const { valid = [], unconfirmed = [] } = secrets.get(item.name) ?? {};
      return [...valid, ...unconfirmed].every((version) => version > item.upTo);
    }
    case 'certificates':
      return nowMs >= item.untilMs;
    case 'root':
      return nowMs >= item.untilMs || isRestoredRootReplaced;
    default:
      return false;
  }
}

/**
 * Merges the lists and sorts them by kind. An added item replaces the one with the same id, except that a secret's item
 * is replaced only if a later version has leaked.
 */
function merge(items: readonly Item[], added: readonly Item[]): Item[] {
  const byId = new Map(items.map((item) => [idOf(item), item]));
  for (const item of added) {
    const old = byId.get(idOf(item));
    if (old?.kind !== 'secret' || item.kind !== 'secret' || item.upTo > old.upTo) byId.set(idOf(item), item);
  }
  return [...byId.values()].sort((a, b) => itemKinds.indexOf(a.kind) - itemKinds.indexOf(b.kind));
}

function assertListed(items: readonly Item[], hosts: readonly string[], done: readonly string[]): void {
  if (new Set(hosts).size < hosts.length)
    throw new RollcallError('usage', { reason: 'a host cannot be both trusted and evicted' });
  const ids = new Set(items.map(idOf));
  const names = [
    ...hosts.filter((name) => !ids.has(idOf({ kind: 'host', name }))),
    ...done.filter((id) => !ids.has(id) || id.startsWith('host:')),
  ];
  if (names.length > 0) throw new RollcallError('compromise_item_unknown', { names });
}
