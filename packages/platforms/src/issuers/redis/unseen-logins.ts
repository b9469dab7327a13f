/** A server counts connections and logins, but names only the users of open connections. The difference is what the issuer missed. */
import type { UsageGap } from '@rollcall/core/issuers';
import type { LoginReading, UnseenLogins, UsageCursor } from '../../issuer.ts';
import { type Client, countCalls, readClients, readInfo } from './replies.ts';
import type { Server } from './servers.ts';

export interface ServerSnapshot {
  readonly server: string;
  /** Without those of the issuers. */
  readonly clients: readonly Client[];
  readonly reading: LoginReading;
}

/** Between rotations, the count only predicts the next one. This is long enough to keep a daily job in the plan. */
const PREDICTS_MS = 25 * 3_600_000;
const MOST_WAITING = 100;
/** The phases with a quiet window. */
const PROVING = ['observe', 'reverting'];
/** The login tests of hosts, and programs that restart, look like short jobs. */
const MOVING = ['accept', 'switch'];

export function readSnapshot(server: Server): Promise<ServerSnapshot> {
  const { name, own } = server;
  return own.inTurn(async () => {
    // Both go in one packet. Should a login still come between them, this order counts it as unseen.
    const [all, info] = await Promise.all([readClients(server), readInfo(server)]);
    const clients = all.filter(({ user, isIncoming }) => isIncoming && !own.users.has(user));
    const reading: LoginReading = {
      all: {
        epoch: `${info['run_id']} ${info['cmdstat_config|resetstat'] ?? ''}`,
        connections: Number(info['total_connections_received']),
        logins: countCalls(info, 'auth').succeeded + countCalls(info, 'hello').succeeded,
      },
      own: own.counts,
      lastId: all.reduce((last, { id }) => Math.max(last, Number(id)), 0),
      waiting: clients.flatMap(({ id, isWaiting }) => (isWaiting ? id : [])).slice(-MOST_WAITING),
    };
    return { server: name, clients, reading };
  });
}

/** The logins between two readings whose user is unknown. `undefined` if the server has lost its counts. */
function countUnseen(before: LoginReading, { clients, reading }: ServerSnapshot): number | undefined {
  const { all, own } = reading;
  const ofOthers = (what: 'connections' | 'logins'): number =>
    all[what] - before.all[what] - (own[what] - (own.epoch === before.own.epoch ? before.own[what] : 0));
  const connections = ofOthers('connections');
  const logins = ofOthers('logins');
  if (all.epoch !== before.all.epoch || !(connections >= 0 && logins >= 0)) return undefined;
  const fresh = clients.filter(({ id }) => Number(id) > before.lastId || before.waiting.includes(id));
  const closed = connections + before.waiting.length - fresh.length;
  // Each new connection explains one login. But it may have needed none, so the closed ones are assumed to have logged in first.
  return Math.max(0, logins - fresh.filter(({ isWaiting }) => !isWaiting).length, Math.min(logins, closed));
}

/** Updates the cursor. During a quiet window, the gap never disappears: that would forget a caller, and restart the window. */
export function recordUnseen(
  cursor: UsageCursor,
  snapshots: readonly ServerSnapshot[],
  phase: string,
  nowMs: number,
): UsageGap[] {
  cursor.unseen ??= { readings: {}, phase, count: 0, lastMs: nowMs };
  const { unseen } = cursor;
  const isProving = PROVING.includes(phase);
  const hasMoved = MOVING.includes(phase) || MOVING.includes(unseen.phase);
  const isFirst = snapshots.some(({ server }) => unseen.readings[server] === undefined);
  if (isProving ? hasMoved : nowMs - unseen.lastMs > PREDICTS_MS) unseen.count = 0;
  if (isProving && hasMoved) cursor.hasMissed = true;
  if (!isProving) unseen.resetAt = undefined;
  unseen.phase = phase;
  for (const snapshot of snapshots) {
    const before = unseen.readings[snapshot.server];
    const count = before === undefined || hasMoved ? 0 : countUnseen(before, snapshot);
    unseen.readings[snapshot.server] = snapshot.reading;
    if (count === undefined && isProving) unseen.resetAt = snapshot.server;
    if (count) Object.assign(unseen, { count: unseen.count + count, lastMs: nowMs });
  }
  const place = describeUnseen(unseen, isProving) ?? (isFirst ? 'it has only just started to count logins' : undefined);
  return place === undefined ? [] : [{ code: 'logins_unseen', place }];
}

function describeUnseen({ count, resetAt }: UnseenLogins, isProving: boolean): string | undefined {
  if (count === 0)
    return resetAt && `${resetAt.slice(0, 200)} lost its login count because of a restart or CONFIG RESETSTAT`;
  const logins = `${resetAt === undefined ? '' : 'at least '}${count} ${count === 1 ? 'login' : 'logins'}`;
  return `it has missed ${logins} ${isProving ? 'since the switch' : 'recently'}`;
}
