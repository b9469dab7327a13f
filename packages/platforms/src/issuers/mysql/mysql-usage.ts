/**
 * Reports which client addresses use which version of a MySQL or MariaDB login, so that the hub can tell when the old
 * version has been unused for the quiet window. It reads the primary and every listed replica. Login counters reveal
 * short connections, and the process list shows those that stay open.
 *
 * With several users, the user name identifies the version. With one user that has two passwords, `password-log.ts`
 * determines the version from the error log. Whatever the issuer cannot observe is reported as a gap.
 */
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

/** What one server reports about the time since the previous reading. */
interface ServerSnapshot {
  readonly uses: readonly Omit<Use, 'userAgent'>[];
  /** One entry for each open connection. */
  readonly open: readonly Pick<Use, 'version' | 'address'>[];
  readonly threads: readonly Thread[];
  readonly gaps: readonly UsageGap[];
  readonly isCluster?: boolean;
  /** The server's `server_id`, if it replicates from another server. */
  readonly replicaId?: string | undefined;
}

interface Subject {
  readonly logins: readonly string[];
  /** The known versions, oldest first. */
  readonly versions: readonly HeldVersion[];
  readonly nowMs: number;
}

/** How long to expect a rejected test login in the counters. MariaDB counts a rejection only after it has answered. */
const REFUSAL_DELAY_MS = 5_000;
/** The variables that reveal Galera, Group Replication and Aurora. The process list does not show their members. */
const CLUSTERS = ['wsrep_cluster_address', 'group_replication_group_name', 'aurora_version'];
/** The commands of threads that are not client sessions. An event runs under its definer's name without a login. */
const NO_CLIENT = ['Connect', 'Daemon'];

/**
 * Returns the issuer's `usage` function. It throws if the primary cannot be read, but reports an unreachable or
 * unlisted replica as a gap. `ignored` is the setting `ignore_replicas`, and is matched against the user and address of
 * each replication connection.
 */
export function createMysqlUsage(
  primary: Server,
  replicas: readonly Server[],
  logins: readonly string[],
  ignored: readonly string[],
  clock: Clock,
): Issuer['usage'] {
  return async (versions, cursor, note) => {
    // Counters do not show the order of logins. Report the newer version last, because a caller that has used two
    // versions has most likely moved to the newer one.
    const ordered = versions.toSorted((a, b) => a.version - b.version);
    const subject = { logins, versions: ordered, nowMs: clock.now() };
    const first = await observeServer(primary, subject, cursor);
    const others = await Promise.all(
      replicas.map((replica) =>
        // Give an ignored replica a throwaway cursor, so that its restart does not start the quiet window again.
        observeServer(replica, subject, replica.isIgnored ? {} : cursor).catch(
          (error: unknown): ServerSnapshot => ({
            uses: [],
            open: [],
            threads: [],
            gaps: unseenServerGaps(replica.name, `does not respond (${describeError(error)})`),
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
    // Unlisted replicas are detected by comparing counts. Do not count a listed replica whose connection is ignored, or
    // it would hide an unlisted one.
    const listedAndIgnored = others.filter(
      ({ replicaId }, at) => replicaId !== undefined && replicas[at]?.isIgnored,
    ).length;
    if (used.length > listed - Math.min(listedAndIgnored, fed.length - used.length))
      gaps.push(...unseenServerGaps(nameReplica(used), 'is not listed in the setting replicas'));
    // Even if no program uses a replica, an attacker could have sessions there that the issuer cannot see.
    else if (fed.length > listed)
      gaps.push(gapOf('sessions_unseen', nameReplica(fed.filter((one) => !used.includes(one)))));
    if (first.isCluster && replicas.length === 0)
      gaps.push(...unseenServerGaps('the rest of the cluster', 'is not listed in the setting replicas'));
    // Keep only the first gap with each code, so that many replicas cannot make the report too large.
    return { delayMs: 0, gaps: gaps.filter((gap) => gap === gaps.find(({ code }) => code === gap.code)) };
  };
}

/**
 * Returns the uses on one server since the previous reading, without the issuer's own logins. It updates the cursor
 * only after all queries have succeeded, so that a failure loses no use.
 */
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
    // Read the log after the process list and the counters, so that it covers every login that they show.
    log: single === undefined ? undefined : await readPasswordLog(session, single, versions, logBefore),
    refusals: await readRefusals(session, logins),
    variables: await show(session, 'variables', ['server_id', ...CLUSTERS]),
  }));
  const own = ownLogins.splice(0);
  const tests = ownRefusals.splice(0);
  const snapshot = {
    // Omit the issuer's own sessions, which the server still lists for a moment after they have closed.
    threads: all.filter((thread) => !own.some(({ id, user }) => id === thread.id && user === thread.user)),
    isCluster: CLUSTERS.some((variable) => variables.get(variable)),
    replicaId: all.some(({ user }) => user === 'system user') ? variables.get('server_id') : undefined,
  };
  const clients = snapshot.threads.filter(({ command }) => !NO_CLIENT.includes(command));
  const rest = Object.fromEntries(
    Object.entries(cursor.counters ?? {}).filter(([key]) => ![name, refusalsName, logName].includes(key)),
  );
  cursor.counters = rest;
  const lacksLogOrCounters = log === undefined || typeof reading === 'string';
  if (single !== undefined && lacksLogOrCounters)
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

/** Attributes each use to the newest version that has its user name, and drops the uses of other users. */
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

function unseenServerGaps(name: string, why: string): UsageGap[] {
  return [gapOf('standby_unseen', `${name} ${why}`), gapOf('sessions_unseen', name)];
}

function gapOf(code: UsageGap['code'], place: string): UsageGap {
  return { code, place: Buffer.from(place.replaceAll(/\p{Cc}/gu, ' ')).toString('utf8', 0, limits.placeCharacters) };
}
