import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { isRollcallError } from '@rollcall/core/errors';
import type { TicketClaims } from '@rollcall/core/internal/turnover';
import { parseJson } from '@rollcall/core/json';
import { signStatement, verifyStatement } from '@rollcall/core/seal';
import type { JoinAnswer } from '@rollcall/protocol';
import { toTime } from '../../http/to-time.ts';
import type { Using } from '../../hub.ts';
import { field, type Part, postpone, type RecordedHeartbeat } from '../hosts/received-heartbeat.ts';
import { findIntactPin, historyOf } from '../pins/host-keys.ts';
import type { HostEntry } from '../registry/host-entry.ts';

const KIND = 'pool-ticket';

export interface Ticket extends TicketClaims {
  readonly host: string;
  readonly poolId: string;
  readonly joinedAtMs: number;
  /** The public host key in base64url. */
  readonly key: string;
  readonly generation: number;
  /** A hub key that was replaced may have leaked, so its tickets admit nobody. */
  readonly hasCurrentSigner: boolean;
}

/** A part of a response. Empty unless the host is in a pool and has a confirmed pin. */
export async function issueTicket(hub: Using<'keys'>, entry: HostEntry): Promise<Pick<JoinAnswer, 'membership'>> {
  const { id: host, incarnation, inPoolSince: joinedAtMs } = entry;
  const pool = hub.registry.pools.get(entry.pool ?? '');
  if (typeof pool !== 'object') return {};
  const pin = await findIntactPin(hub.db, hub.vault, host);
  if (pin === undefined || pin.trust_source === 'first-use' || historyOf(pin).incarnation !== incarnation) return {};
  const { generation = 0 } = historyOf(pin);
  const key = encodeBase64url(pin.public);
  const body = { host, pool: pool.name, poolId: pool.id ?? '', incarnation, joinedAtMs, key, generation };
  const signed = signStatement({
    kind: KIND,
    body,
    epoch: hub.epoch,
    time: toTime(hub.clock.now()),
    hubKey: hub.hubKey,
  });
  return {
    membership: { pool: pool.name, ticket: encodeBase64url(utf8(JSON.stringify(signed))), stamp: stampOf(hub, entry) },
  };
}

/** Omits the host key, because the proof that replaces it gets a ticket too. */
function stampOf({ hubKey }: Using<'keys'>, { incarnation, pool }: HostEntry): string {
  return `${hubKey.serial} ${incarnation} ${pool}`;
}

/** For a host that entered its pool without a ticket, or has one from a former hub key. Reads only memory for others. */
export function renewTicket(hub: Using<'keys'>, { body, sender: { entry }, isFollowed }: RecordedHeartbeat): Part {
  if (entry.pool === null || body.ticketStamp === undefined || body.ticketStamp === stampOf(hub, entry)) return '';
  const isConfirmed =
    entry.pinState === 'pinned' &&
    entry.pinTrustSource !== 'first-use' &&
    entry.proofs.incarnation === entry.incarnation;
  // Until a restore is accepted, the host may have a later ticket than the database.
  if (!isConfirmed || !isFollowed || hub.trust.problem !== null) return '';
  return issueTicket(hub, entry).then(
    ({ membership }) => field('membership', membership),
    (error: unknown) =>
      field('membership', postpone(hub, 'the hub cannot issue a pool membership ticket', entry.id, error)),
  );
}

/** Returns `undefined` unless this hub has signed the ticket for this host. */
export function verifyTicket(hub: Using<'keys'>, host: string, text: string | undefined): Ticket | undefined {
  if (text === undefined) return undefined;
  try {
    const trust = { hubRoot: hub.identity.hubTrust.root, highestSerial: 0 };
    const { kind, body, epoch, timeMs, hubKeySerial } = verifyStatement(
      parseJson(Buffer.from(text, 'base64url')),
      trust,
    );
    if (kind !== KIND || body['host'] !== host) return undefined;
    const hasCurrentSigner = hubKeySerial >= Math.max(hub.hubKey.serial, hub.trust.record.hubKeySerial ?? 1);
    return { ...body, epoch, issuedAtMs: timeMs, hasCurrentSigner } as Ticket;
  } catch (error) {
    if (isRollcallError(error)) return undefined;
    throw error;
  }
}
