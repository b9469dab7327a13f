/** What `service connect` writes for a front, and what the agent and that front tell each other. None of it is secret. */
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import type { ProxyPlan } from '../plan.ts';
import type { Route } from './programs.ts';
import type { Endpoint } from './slots.ts';

export interface FrontPlan {
  readonly format: 1;
  /** The server's unit, and the front's own. */
  readonly unit: string;
  readonly front: string;
  readonly user: string;
  /** For each listener of the front, where it asks whether the server is ready. */
  readonly ports: readonly FrontPort[];
  readonly routes: readonly Route[];
  readonly holdLimit: number;
  readonly holdTimeoutMs: number;
  readonly drainTimeoutMs: number;
  readonly startTimeoutMs: number;
  /** From --on-demand. The front runs only while it gets orders, and its diversion ends with its process. */
  readonly isOnDemand?: true;
  /** From --tls-key: the file with the server's private key, for the ports with `tls`. */
  readonly tlsKey?: string | undefined;
  /** From --listen. `path` is the token file. */
  readonly check?:
    | (Pick<ProxyPlan, 'places' | 'sharesPort' | 'exemptPaths' | 'trustedProxies'> &
        Readonly<Record<'secret' | 'path', string>>)
    | undefined;
}

export interface FrontPort extends Endpoint {
  readonly readyPath?: string | undefined;
  /** The addresses at which other programs have the same port. */
  readonly neighbors: readonly string[];
  /** Set if the server terminates TLS at this port. `name` is the server name of the front's own requests. */
  readonly tls?: { readonly name?: string | undefined } | undefined;
}

export interface Order {
  /**
   * `drain`: hold new requests, and let running ones end. `restart` and `reload`: systemd is doing that, so keep holding
   * until the server is ready. `leave`: the front is being removed, or runs on demand and is no longer needed.
   */
  readonly step: 'serve' | 'drain' | 'restart' | 'reload' | 'leave';
  /** systemd's id of the run that this is about. */
  readonly invocation: string;
  /** By secret: the version of that run, and the one in its files, which any later run has. */
  readonly versions: Readonly<Record<string, { readonly has: number; readonly next: number }>>;
  /** A deadline has passed, so running requests get only a moment. */
  readonly isUrgent?: boolean | undefined;
  /** From `service connect` or `service remove`, whose restart the agent does not know of. */
  readonly isFromCommand?: boolean | undefined;
  /** The inodes of the server's connections to itself, which are no callers. Only root can tell them from others. */
  readonly ownConnections?: readonly string[] | undefined;
}

export interface FrontState {
  /** The secret that the front checks. */
  readonly secret?: string | undefined;
  /** The run that has the traffic, and the version that it gets. */
  readonly serving?: string | undefined;
  readonly version?: number | undefined;
  /** The last run with the traffic has accepted its version, and refused every other. */
  readonly isProven?: boolean;
  /** It refuses what the previous run accepted. */
  readonly isWorse?: boolean;
  /** The run of the order has no request left that a restart would break. */
  readonly drained?: string | undefined;
  /** A connection has arrived through the diversion at each port and in each family, and the path to the server works. */
  readonly isDiverted?: boolean;
  /** Some connections reach the server directly. */
  readonly hasBypass?: boolean;
  /** Why the front does not work with the server. */
  readonly obstacle?: 'silent' | 'refuses' | 'unguarded' | 'tls' | undefined;
  /** Why the front cannot connect to the server. */
  readonly pathFault?: string | undefined;
}

const invocation = decode.optional(decode.matching(/^[\da-f]*$/, 32));
const state = decode.object({
  secret: decode.optional(decode.text(256)),
  serving: invocation,
  version: decode.optional(decode.integer()),
  isProven: decode.flag,
  isWorse: decode.flag,
  drained: invocation,
  isDiverted: decode.flag,
  hasBypass: decode.flag,
  obstacle: decode.ifOneOf(['silent', 'refuses', 'unguarded', 'tls']),
  pathFault: decode.optional(decode.matching(/^[ -~]*$/, 250)),
});

/** The front parses strangers' traffic, so its answer is not trusted. Throws `malformed_json`. */
export function parseFrontState(bytes: Uint8Array): FrontState {
  return state(parseJson(bytes), 'front');
}

const baseOf = (front: string): string => front.replace(/\.service$/, '');

/** Only root can reach it. */
export const controlPathOf = (front: string): string => `/run/${baseOf(front)}/control`;
/** Answers with the front's `pathFault`, and takes no order. A front of 0.6.0 lacks it. */
export const healthPathOf = (front: string): string => `/run/${baseOf(front)}/health`;
/** The server's key that is in use. Only root can open it, and it lasts through a restart of the front. */
export const savedKeyPathOf = (front: string): string => `/run/${baseOf(front)}/key`;
export const pinsOf = (front: string): string => `/sys/fs/bpf/${baseOf(front)}`;
/** systemd keeps this link for the journal while a unit runs. */
export const invocationPathOf = (unit: string): string => `/run/systemd/units/invocation:${unit}`;
