/** Who logs in with which version. Counters have the short connections, and the process list has those that stay open. */
import { loginOf } from '@rollcall/core/internal/credentials';
import type { UsageGap } from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import { compareCounters, expectOwn } from '../../counters.ts';
import { describeError } from '../../error-text.ts';
import type { HeldVersion, Issuer, UsageCursor, Use } from '../../issuer.ts';
import { readLogins, readRefusals, resumeCounting } from './login-counters.ts';
import { attribute, readPasswordLog } from './password-log.ts';
import { feedsReplica, listThreads, nameReplica, type Thread } from './sessions.ts';
import { type Server, show } from './sql.ts';

/** What one server has shown since the last reading. */
interface ServerSnapshot {
  readonly uses: readonly Omit<Use, 'userAgent'>[];
  /** One for each connection. */
  readonly open: readonly Pick<Use, 'version' | 'address'>[];
  readonly threads: readonly Thread[];
  readonly gaps: readonly UsageGap[];
  readonly isCluster?: boolean;
  /** The server's id, if it is fed by another. */
  readonly replicaId?: string | undefined;
}

interface Subject {
  readonly logins: readonly string[];
  /** Oldest first. */
  readonly versions: readonly HeldVersion[];
  readonly nowMs: number;
}

/** MariaDB counts a refusal only after it has answered. */
const REFUSAL_DELAY_MS = 5_000;
/** The members of these clusters are not in the process list. */
const CLUSTERS = ['wsrep_cluster_address', 'group_replication_group_name', 'aurora_version'];
/** An event runs under the name of its definer, without a login. */
const NO_CLIENT = ['Connect', 'Daemon'];

export function createMysqlUsage(
  primary: Server,
  replicas: readonly Server[],
  logins: readonly string[],
  ignored: readonly string[],
  clock: Clock,
): Issuer['usage'] {
  return async (versions, cursor, note) => {
    // Counters have no order. A caller that has used two versions has most likely moved to the newer one.
    const ordered = versions.toSorted((a, b) => a.version - b.version);
    const subject = { logins, versions: ordered, nowMs: clock.now() };
    const first = await observeServer(primary, subject, cursor);
    const others = await Promise.all(
      replicas.map((replica) =>
        // A restart of an ignored replica must not start the quiet window again.
        observeServer(replica, subject, replica.isIgnored ? {} : cursor).catch(
          (error: unknown): ServerSnapshot => ({
            uses: [],
            open: [],
            threads: [],
            gaps: unseen(replica.name, `does not respond (${describeError(error)})`),
          }),
        ),
      ),
    );
    const snapshots = [first, ...others];
    const threads = snapshots.flatMap((snapshot) => snapshot.threads);
    for (const { version } of ordered) {
      for (const use of snapshots.flatMap(({ uses }) => uses))
        if (use.version === version) note({ ...use, userAgent: '', mayBeTest: true });
      const open = snapshots.flatMap((snapshot) => snapshot.open).filter((one) => one.version === version);
      for (const [address, { length }] of Map.groupBy(open, (thread) => thread.address))
        note({ version, address, userAgent: '', open: length, mayBeTest: true });
    }

    const gaps = [primary, ...replicas].flatMap(({ name, isIgnored }, at) =>
      isIgnored ? [gapOf('sessions_unseen', name)] : (snapshots[at]?.gaps ?? []),
    );
    const fed = threads.filter(feedsReplica);
    const used = fed.filter(({ user, address }) => !ignored.includes(user) && !ignored.includes(address));
    const listed = new Set(others.flatMap(({ replicaId }) => replicaId ?? [])).size;
    // A listed replica whose connection is ignored must not stand in for one that is not listed.
    const listedAndIgnored = others.filter(
      ({ replicaId }, at) => replicaId !== undefined && replicas[at]?.isIgnored,
    ).length;
    if (used.length > listed - Math.min(listedAndIgnored, fed.length - used.length))
      gaps.push(...unseen(nameReplica(used), 'is not listed in the setting replicas'));
    // An attacker also uses a replica that no program uses.
    else if (fed.length > listed)
      gaps.push(gapOf('sessions_unseen', nameReplica(fed.filter((one) => !used.includes(one)))));
    if (first.isCluster && replicas.length === 0)
      gaps.push(...unseen('the rest of the cluster', 'is not listed in the setting replicas'));
    // One of each kind, so that many replicas cannot overfill a report.
    return { delayMs: 0, gaps: gaps.filter((gap) => gap === gaps.find(({ code }) => code === gap.code)) };
  };
}

/** Moves the cursor only after everything is read, so that a failure loses no use. */
async function observeServer(
  { name, isContainer, connect, ownLogins, ownRefusals }: Server,
  { logins, versions, nowMs }: Subject,
  cursor: UsageCursor,
): Promise<ServerSnapshot> {
  const refusalsName = `refusals at ${name}`;
  const logName = `log at ${name}`;
  const { [name]: before, [refusalsName]: refusedBefore, [logName]: logBefore } = cursor.counters ?? {};
  const [single] = logins.length === 1 ? logins : [];
  const { reading, refusals, log, all, variables } = await connect(async (session) => ({
    all: await listThreads(session),
    reading: await readLogins(session, logins).then(async (found) =>
      typeof found === 'string' && isContainer && (await resumeCounting(session)) ? readLogins(session, logins) : found,
    ),
    // Read last, so that it has each login that the two above have.
    log: single === undefined ? undefined : await readPasswordLog(session, single, versions, logBefore),
    refusals: await readRefusals(session, logins),
    variables: await show(session, 'variables', ['server_id', ...CLUSTERS]),
  }));
  const own = ownLogins.splice(0);
  const tests = ownRefusals.splice(0);
  const snapshot = {
    // The server lists a session for a moment after it has ended.
    threads: all.filter((thread) => !own.some(({ id, user }) => id === thread.id && user === thread.user)),
    isCluster: CLUSTERS.some((variable) => variables.get(variable)),
    replicaId: all.some(({ user }) => user === 'system user') ? variables.get('server_id') : undefined,
  };
  const clients = snapshot.threads.filter(({ command }) => !NO_CLIENT.includes(command));
  const rest = Object.fromEntries(
    Object.entries(cursor.counters ?? {}).filter(([key]) => ![name, refusalsName, logName].includes(key)),
  );
  cursor.counters = rest;
  if (single !== undefined && (log === undefined || typeof reading === 'string'))
    return { ...snapshot, uses: [], open: [], gaps: [{ code: 'usage_unsupported' }] };
  const open = byUser(
    clients.map(({ user, address }) => ({ user, address })),
    versions,
  );
  if (typeof reading === 'string')
    return { ...snapshot, uses: [], open, gaps: [gapOf('logins_unseen', `${name} ${reading}`)] };
  const counted = compareCounters(before && expectOwn(before, own.map(reading.keyOf)), reading);
  if (counted.hasMissed) cursor.hasMissed = true;
  if (log !== undefined) {
    const { tally, hasMissed, ...found } = attribute(logBefore, log, { all, clients, own, grown: counted.grown });
    cursor.counters = { ...rest, [name]: counted.tally, [logName]: tally };
    if (hasMissed) cursor.hasMissed = true;
    return { ...snapshot, ...found, gaps: [] };
  }
  const refused = compareCounters(
    refusedBefore &&
      expectOwn(
        refusedBefore,
        tests.map(({ user }) => user),
      ),
    refusals,
  );
  const risen = compareCounters(refusedBefore, refusals).grown.map(({ user }) => user);
  ownRefusals.push(...tests.filter(({ user, atMs }) => !risen.includes(user) && nowMs - atMs < REFUSAL_DELAY_MS));
  cursor.counters = { ...rest, [name]: counted.tally, [refusalsName]: refused.tally };
  const uses = [
    ...counted.grown.map(({ user, address }) => ({ user, address })),
    ...refused.grown.flatMap(({ user, address, gain, isLocked }) => (isLocked ? { user, address, refused: gain } : [])),
  ];
  return { ...snapshot, uses: byUser(uses, versions), open, gaps: [] };
}

/** Where users take turns, each stands for its newest version. */
function byUser(
  uses: readonly (Pick<Use, 'address' | 'refused'> & { readonly user: string })[],
  versions: readonly HeldVersion[],
): ServerSnapshot['uses'] {
  const newest = new Map(versions.map(({ value, version }) => [loginOf(value, 'mysql')?.user, version]));
  return uses.flatMap(({ user, ...use }) => {
    const version = newest.get(user);
    return version === undefined ? [] : { ...use, version };
  });
}

function unseen(name: string, why: string): UsageGap[] {
  return [gapOf('standby_unseen', `${name} ${why}`), gapOf('sessions_unseen', name)];
}

function gapOf(code: UsageGap['code'], place: string): UsageGap {
  return { code, place: Buffer.from(place.replaceAll(/\p{Cc}/gu, ' ')).toString('utf8', 0, limits.placeCharacters) };
}
