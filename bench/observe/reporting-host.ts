/**
 * A simulated agent with a token file and a service for each secret. Once a minute, it reports a new probe and a call of
 * each service. Other heartbeats are digests: busier services would hide the cost of rotations.
 */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { text } from 'node:stream/consumers';
import { createSecureContext } from 'node:tls';
import { encodeHex } from '@rollcall/core/bytes';
import { deriveHostKey, tokenFileDigest } from '@rollcall/core/keys';
import { type HeartbeatAnswer, type HeartbeatBody, REPORT_HEADER } from '@rollcall/protocol';
import { createHost, type Host } from '../scale/host.ts';
import { firstRevision, hostKey, master } from '../scale/seed.ts';
import { type SeededSecret, tokenOf } from './secrets.ts';

const HEARTBEATS_PER_PROBE = 6;
const CALLERS_PER_SECRET = 7;
/** The cheapest handshake, because connecting is not measured. */
const secureContext = createSecureContext({ ecdhCurve: 'X25519' });

type Report = Omit<HeartbeatBody, 'seq' | 'sentAt'>;

export class ReportingHost {
  readonly #host: Host;
  readonly #index: number;
  readonly #agent: Agent;
  readonly #secrets: readonly (SeededSecret & { readonly digest: string })[];
  #probedAt = new Date().toISOString();
  #calls = 0;
  #scanId: number | undefined;
  /** The report that the hub has cached, and its connection. */
  #confirmed: { readonly digest: unknown; readonly socket: unknown } | undefined;

  constructor(id: string, index: number, secrets: readonly SeededSecret[]) {
    this.#host = createHost(id);
    this.#index = index;
    // The hub gives one address at most half of its connections.
    const localAddress = `127.0.0.${1 + Math.floor(index / 2_500)}`;
    this.#agent = new Agent({ keepAlive: true, localAddress, secureContext, rejectUnauthorized: false });
    const key = deriveHostKey(master, 'heartbeat', id, 1);
    this.#secrets = secrets.map((one) => {
      return { ...one, digest: encodeHex(tokenFileDigest(key, one.secret, tokenOf(one.secret, one.version))) };
    });
  }

  async sendHeartbeat(port: number): Promise<void> {
    this.#host.seq += 1;
    const { id, bearer, seq } = this.#host;
    const sentAt = new Date().toISOString();
    const isCalled = (seq + this.#index) % HEARTBEATS_PER_PROBE === 0;
    if (isCalled) {
      this.#probedAt = sentAt;
      this.#calls += 1;
    }
    const digest = hash('sha256', `${this.#calls} ${isCalled} ${this.#scanId}`, 'base64url');
    const headers = { authorization: `Bearer ${bearer}`, 'x-rollcall-host': id, 'content-type': 'application/json' };
    const sent = request({
      agent: this.#agent,
      host: '127.0.0.1',
      port,
      method: 'POST',
      path: '/v1/heartbeat',
      headers,
    });
    const [socket]: unknown[] = await once(sent, 'socket');
    const isUnchanged = this.#confirmed?.digest === digest && this.#confirmed.socket === socket;
    sent.setHeader(REPORT_HEADER, isUnchanged ? `${digest} ${seq} ${sentAt}` : digest);
    sent.end(isUnchanged ? '' : JSON.stringify({ ...this.#report(isCalled), seq, sentAt }));
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const body = await text(response);
    if (response.statusCode !== 200) throw new Error(`The hub refused a heartbeat: ${body}`);
    if (!isUnchanged) this.#confirmed = { digest: response.headers[REPORT_HEADER], socket };
    const { scan, deliveries } = JSON.parse(body) as HeartbeatAnswer;
    if (deliveries.length > 0) throw new Error('The hub changed a seeded assignment.');
    this.#scanId = scan;
  }

  #report(isCalled: boolean): Report {
    const held = this.#secrets.map(({ secret, version }) => [secret, { epoch: 1, revision: version }] as const);
    const proofs = this.#secrets.map(({ secret, version, digest }) => ({ secret, version, digest }));
    const nothingFound = { copies: [], more: 0, unread: 0, skipped: [], isComplete: true, gaps: [] };
    return {
      instance: this.#host.instance,
      hostKey: hostKey.public.fingerprint,
      held: { master: firstRevision, ...Object.fromEntries(held) },
      refused: [],
      agent: { version: '0.4.0' },
      startup: 'restored',
      proofs,
      tokenFiles: proofs.map((one) => {
        return { ...one, name: one.secret, revision: one.version, state: 'reloaded', checksTokens: true };
      }),
      services: this.#secrets.map((one) => this.#service(one, isCalled)),
      ...(this.#scanId !== undefined && { scan: { id: this.#scanId, ...nothingFound } }),
    };
  }

  #service({ secret, version, accept }: SeededSecret, isCalled: boolean): NonNullable<Report['services']>[number] {
    const at = this.#probedAt;
    const address = `10.0.0.${1 + (this.#index % CALLERS_PER_SECRET)}`;
    const samples = isCalled ? [{ at, address, userAgent: 'storefront/4.2', route: '/', host: null, version }] : [];
    const uses = accept.map((one) => ({ version: one, count: one === version ? this.#calls : 0 }));
    return {
      name: secret,
      secret,
      probe: { secret, revision: version, accepts: accept, refuses: [], randomRefused: true, at },
      usage: { secret, counter: this.#host.instance, session: this.#host.instance, uses, samples },
    };
  }
}
