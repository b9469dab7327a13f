/**
 * Caches the last report on each connection, so that an unchanged heartbeat needs no body
 * (docs/design/replicas.md#heartbeats). The hub rebuilds the body from it.
 */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { type HeartbeatBody, REPORT_HEADER } from '@rollcall/protocol';
import type { AuthenticatedHost, Sender } from '../../access/authentication/authenticate.ts';
import type { HostEntry } from '../../fleet/registry/registry.ts';
import type { SettledSecrets } from './settled-secrets.ts';

/** The hub does not cache a larger report, so the agent sends it with every heartbeat. */
export const CACHED_REPORT_BYTES = 16_384; // 16 KiB
/** More room for each shared token of the host, so that the cache grows only with what the hub has assigned. */
export const CACHED_BYTES_PER_SECRET = 2_048;

/** A symbol, so that no JSON from a host can have this member. */
export const CACHED: unique symbol = Symbol('cached report');

/** Only the body of an unchanged heartbeat refers to the cache. */
export type ReceivedBody = HeartbeatBody & { readonly [CACHED]?: Pick<CachedReport, 'settled'> };

interface CachedReport extends Pick<AuthenticatedHost, 'entry' | 'incarnation'> {
  readonly digest: string;
  readonly body: HeartbeatBody;
  settled: SettledSecrets | undefined;
}

const DIGEST = /^[\w-]{43}$/;
const UNCHANGED = /^([\w-]{43}) (\d{1,15}) (\d{4}-\d\d-\d\dT[0-9:.]{1,28}Z)$/;

export class ReportCache {
  readonly #reports = new WeakMap<Socket, CachedReport>();
  /** Each host gets one report, so that it cannot fill the memory by opening connections. */
  readonly #sockets = new WeakMap<HostEntry, WeakRef<Socket>>();

  /** Rebuilds the body of an unchanged heartbeat. Returns `undefined` for others. Throws `report_required`. */
  restore({ headers, socket }: IncomingMessage, sender: Sender): ReceivedBody | undefined {
    const header = headers[REPORT_HEADER];
    if (typeof header !== 'string' || !header.includes(' ')) return undefined;
    const [, digest, seq, sentAt] = UNCHANGED.exec(header) ?? [];
    const hasBody = (headers['content-length'] ?? '0') !== '0' || headers['transfer-encoding'] !== undefined;
    if (sentAt === undefined || hasBody) {
      throw new RollcallError('malformed_request', { at: REPORT_HEADER, expected: 'DIGEST SEQ SENT_AT, and no body' });
    }
    const cached = this.#reports.get(socket);
    if (cached === undefined || cached.digest !== digest || !isFrom(cached, sender)) {
      throw new RollcallError('report_required');
    }
    return { ...cached.body, seq: Number(seq), sentAt, [CACHED]: cached };
  }

  /** Returns the digest if the report is now cached. The digest only names the sender's own report, so it needs no check. */
  store({ headers, socket }: IncomingMessage, sender: Sender, body: HeartbeatBody, bytes: number): string | undefined {
    const digest = headers[REPORT_HEADER];
    if (typeof digest !== 'string' || !DIGEST.test(digest)) return undefined;
    if (sender.authMethod === 'shared-token' || bytes > roomOf(sender.entry)) return undefined;
    const { entry, incarnation } = sender;
    const former = this.#sockets.get(entry)?.deref();
    if (former !== undefined && this.#reports.get(former)?.entry === entry) this.#reports.delete(former);
    this.#sockets.set(entry, new WeakRef(socket));
    this.#reports.set(socket, { entry, incarnation, digest, body, settled: undefined });
    return digest;
  }
}

function roomOf({ assignments }: HostEntry): number {
  // One assignment is that of the master key.
  const secrets = Math.min(Math.max(assignments.length - 1, 0), limits.secretsPerHost);
  return CACHED_REPORT_BYTES + secrets * CACHED_BYTES_PER_SECRET;
}

function isFrom({ entry, incarnation }: CachedReport, sender: Sender): boolean {
  return sender.authMethod !== 'shared-token' && sender.entry === entry && sender.incarnation === incarnation;
}
