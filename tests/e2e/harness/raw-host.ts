/**
 * A scriptable client of the hub's host API, with which tests play a host or an attacker without running an agent. It
 * sends any request that a test specifies. On demand, it decrypts and applies deliveries: the encrypted messages that
 * carry an assignment, which lists the versions of a secret that the host should accept and send.
 */
import { randomBytes } from 'node:crypto';
import { encodeBase64url } from '@rollcall/core/bytes';
import type { JsonValue } from '@rollcall/core/json';
import { deriveHostKey, encodeToken, joinKey, joinProof } from '@rollcall/core/keys';
import {
  type Assignment,
  generateHostKey,
  type HostKeyPair,
  type OpenedDelivery,
  openDelivery,
} from '@rollcall/core/seal';
import type { HeartbeatAnswer, HeartbeatBody, JoinAnswer } from '@rollcall/protocol';
import { type Answered, exchange } from './exchange.ts';
import { type Fleet, readToken } from './fleet.ts';

export const random = (n: number): Uint8Array => Uint8Array.from(randomBytes(n));

/** Returns a random master key. Its last byte is not whitespace, because importing trims trailing whitespace. */
export const randomMaster = (): Uint8Array => Uint8Array.from([...random(47), 0x2a]);

export interface HeartbeatOptions {
  /** The token to authenticate with. Defaults to the host's current bearer token. */
  readonly bearer?: string;
  /** The public key to publish. Defaults to the host's own key, and `null` publishes none. */
  readonly hostKey?: HostKeyPair | { readonly suite: string; readonly public: string } | null;
  /** Fields that override those of the default body. */
  readonly body?: Partial<HeartbeatBody>;
  /** Replaces both authentication headers. */
  readonly headers?: readonly (readonly [string, string])[];
}

export interface RawHost {
  readonly id: string;
  hostKey: HostKeyPair;
  /** The assignment of the master key that the host applied last. */
  held: Assignment | undefined;
  /** Sends one heartbeat, and returns the answer without applying its deliveries. */
  readonly heartbeat: (options?: HeartbeatOptions) => Promise<Answered>;
  /** Joins with a join token, and by default applies the first deliveries. */
  readonly join: (token: string, options?: JoinOptions) => Promise<Answered>;
  /** Verifies and decrypts the deliveries of an answer as an agent would, without applying them. */
  readonly open: (answer: Answered, context?: OpenContext) => readonly OpenedDelivery[];
  /** Decrypts and applies deliveries. Returns whether any was new. */
  readonly take: (answer: Answered) => boolean;
  /** Sends heartbeats and applies deliveries until nothing new arrives. Throws on a refusal, or after 20 heartbeats. */
  readonly settle: () => Promise<void>;
  /** Returns the host's current bearer token. Throws if the host has none. */
  readonly bearer: () => string;
  /** Simulates an agent restart. */
  readonly restart: () => void;
}

export interface JoinOptions {
  readonly hostKey?: HostKeyPair;
  readonly instance?: Uint8Array;
  /** Whether to apply the deliveries in the answer. The default is `true`. */
  readonly applies?: boolean;
}

export interface OpenContext {
  readonly host?: string;
  readonly hostKey?: HostKeyPair;
  /** Ignores the applied assignment, which disables the replay check. */
  readonly afresh?: boolean;
}

/** Derives the bearer token with which a host authenticates its heartbeats under this master key. */
export function bearerOf(master: Uint8Array, host: string, incarnation: number): string {
  return encodeToken('rcb', deriveHostKey(master, 'heartbeat', host, incarnation));
}

/**
 * Creates a host with a new host key, without contacting the hub. `hubRoot` is the root public key, from a join token
 * or the hub-root file. The host uses `bearer` until it has applied an assignment.
 */
export function createRawHost(fleet: Fleet, id: string, hubRoot: Uint8Array, bearer?: string): RawHost {
  let instance = random(16);
  let seq = 0;
  const host: RawHost = {
    id,
    hostKey: generateHostKey(random),
    held: undefined,

    heartbeat: (options = {}) => {
      seq += 1;
      const published = options.hostKey === undefined ? host.hostKey : options.hostKey;
      const body: HeartbeatBody = {
        instance: encodeBase64url(instance),
        seq,
        ...(published === null ? {} : { hostKey: 'private' in published ? toPublished(published) : published }),
        held: host.held === undefined ? {} : { master: { epoch: host.held.epoch, revision: host.held.revision } },
        refused: [],
        agent: { version: '0.1.0' },
        startup: 'restored',
        sentAt: new Date().toISOString(),
        ...options.body,
      };
      const headers = options.headers ?? [
        ['Authorization', `Bearer ${options.bearer ?? host.bearer()}`],
        ['X-Rollcall-Host', id],
      ];
      return exchange(
        { port: fleet.port },
        { method: 'POST', path: '/v1/heartbeat', headers, body: JSON.stringify(body) },
        fleet.recorder,
      );
    },

    join: async (token, { hostKey = host.hostKey, instance: at = instance, applies = true } = {}) => {
      const proof = joinProof(joinKey(readToken(token).secret), {
        host: id,
        hostPublicKey: hostKey.public.bytes,
        instance: at,
      });
      const body = {
        host: id,
        hostKey: toPublished(hostKey),
        instance: encodeBase64url(at),
        proof: encodeBase64url(proof),
      };
      const answer = await exchange(
        { port: fleet.port },
        { method: 'POST', path: '/v1/join', body: JSON.stringify(body) },
        fleet.recorder,
      );
      if (answer.status === 200 && applies) host.take(answer);
      return answer;
    },

    open: (answer, { host: as = id, hostKey = host.hostKey, afresh = false } = {}) =>
      answer.json<JoinAnswer | HeartbeatAnswer>().deliveries.map((envelope) =>
        openDelivery(envelope as unknown as JsonValue, {
          host: as,
          hostKeys: [hostKey],
          held: () => (afresh ? undefined : host.held),
          hubRoot,
          highestSerial: 0,
        }),
      ),

    take: (answer) => {
      const news = host.open(answer).flatMap((opened) => (opened.kind === 'new' ? [opened.assignment] : []));
      host.held = news.at(-1) ?? host.held;
      return news.length > 0;
    },

    settle: async () => {
      for (let turn = 0; turn < 20; turn += 1) {
        const answer = await host.heartbeat();
        if (answer.status !== 200) throw new Error(`${id}: ${answer.status} ${answer.body}`);
        if (!host.take(answer)) return;
      }
      throw new Error(`${id} keeps receiving deliveries`);
    },

    bearer: () => {
      const value = host.held?.accept.find(({ version }) => version === host.held?.send)?.value;
      const key = value !== undefined && 'keys' in value ? value.keys['heartbeat'] : undefined;
      const text = key === undefined ? bearer : encodeToken('rcb', key.reveal());
      if (text === undefined) throw new Error(`${id} has no bearer`);
      return text;
    },

    restart: () => {
      instance = random(16);
      seq = 0;
    },
  };
  return host;
}

/** Adds a host to the hub, joins it, and applies all its deliveries. Throws if the hub refuses a step. */
export async function joinRawHost(fleet: Fleet, id: string): Promise<RawHost> {
  const token = await fleet.addHost(id);
  const host = createRawHost(fleet, id, readToken(token).root);
  const answer = await host.join(token);
  if (answer.status !== 200) throw new Error(`${id}: ${answer.status} ${answer.body}`);
  await host.settle();
  return host;
}

/** Returns the fingerprints of the host keys to which the deliveries of an answer are encrypted. */
export function recipientsIn(answer: Answered): readonly string[] {
  return answer.json<HeartbeatAnswer>().deliveries.map(({ recipient }) => recipient);
}

/** Returns the public half of a host key, in the form in which requests carry it. */
export function toPublished({ public: key }: HostKeyPair): { readonly suite: string; readonly public: string } {
  return { suite: key.suite, public: encodeBase64url(key.bytes) };
}
