/**
 * Defines the configuration that `rollcall service connect` writes for a front, the messages that the agent and the
 * front exchange, and the front's paths. None of this data is secret.
 *
 * A "front" is a proxy in its own systemd unit, to which the kernel diverts a server's connections. It holds requests
 * while the server restarts, and can check their tokens. A "run" is one start of the server.
 */
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import type { ProxyPlan } from '../plan.ts';
import type { Route } from './programs.ts';
import type { Endpoint } from './slots.ts';

/** The configuration of one front. */
export interface FrontPlan {
  readonly format: 1;
  /** The name of the server's unit. */
  readonly unit: string;
  /** The name of the front's own unit. */
  readonly front: string;
  readonly user: string;
  /** For each listener of the front, the address at which the front asks whether the server is ready. */
  readonly ports: readonly FrontPort[];
  readonly routes: readonly Route[];
  readonly holdLimit: number;
  readonly holdTimeoutMs: number;
  readonly drainTimeoutMs: number;
  readonly startTimeoutMs: number;
  /** From --on-demand: the front runs only while it receives instructions, and the diversion stops when it exits. */
  readonly isOnDemand?: true;
  /** From --tls-key: the file with the server's private key, for the ports with `tls`. */
  readonly tlsKey?: string | undefined;
  /** From --listen: how the front checks tokens. `path` is the token file, to which the agent writes the secret. */
  readonly check?:
    | (Pick<ProxyPlan, 'places' | 'sharesPort' | 'exemptPaths' | 'trustedProxies'> &
        Readonly<Record<'secret' | 'path', string>>)
    | undefined;
}

export interface FrontPort extends Endpoint {
  readonly readyPath?: string | undefined;
  /** The addresses at which other programs listen on the same port number. */
  readonly neighbors: readonly string[];
  /** Set if the server terminates TLS at this port. `name` is the server name of the front's own requests. */
  readonly tls?: { readonly name?: string | undefined } | undefined;
}

/** An instruction to the front, from the agent or from a command. The front answers with its `FrontState`. */
export interface Order {
  /**
   * What the front should do.
   * - `serve`: forward requests.
   * - `drain`: hold new requests, and let those in progress finish.
   * - `restart`, `reload`: systemd is restarting or reloading the server, so keep holding until the server is ready.
   * - `leave`: the front is being removed, or runs on demand and is no longer needed.
   */
  readonly step: 'serve' | 'drain' | 'restart' | 'reload' | 'leave';
  /** systemd's invocation id of the run to which this instruction applies. */
  readonly invocation: string;
  /** By secret: the version that this run uses (`has`), and the one in its files (`next`), which later runs use. */
  readonly versions: Readonly<Record<string, { readonly has: number; readonly next: number }>>;
  /** Whether a deadline has passed, so that requests in progress have only a short time to finish. */
  readonly isUrgent?: boolean | undefined;
  /** Set by `service connect` and `service remove`, which restart the server without the agent's knowledge. */
  readonly isFromCommand?: boolean | undefined;
  /**
   * The socket inodes of the server's connections to itself, which do not count as callers. Only root can distinguish
   * them from other connections.
   */
  readonly ownConnections?: readonly string[] | undefined;
}

/** The front's answer to an instruction. */
export interface FrontState {
  /** The secret that the front checks. */
  readonly secret?: string | undefined;
  /** The invocation id of the run that receives the traffic. */
  readonly serving?: string | undefined;
  /** The version that the front sends to that run. */
  readonly version?: number | undefined;
  /** Whether the last run that received traffic has accepted its version, and rejected every other version. */
  readonly isProven?: boolean;
  /** Whether the run rejects what the previous run accepted, or rejects the version that it should use. */
  readonly isWorse?: boolean;
  /** The instruction's invocation id, once that run has no request left that a restart would break. */
  readonly drained?: string | undefined;
  /**
   * Whether a diverted connection has arrived at each port and in each address family, and the front can reach the
   * server.
   */
  readonly isDiverted?: boolean;
  /** Whether some connections reach the server directly, without passing through the front. */
  readonly hasBypass?: boolean;
  /**
   * Why the front cannot work with the server: the server does not answer (`silent`), rejects its token (`refuses`),
   * accepts a wrong token on a shared port (`unguarded`), or unexpectedly terminates TLS (`tls`).
   */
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

/**
 * Parses and validates a front's answer, and throws `malformed_json` if it is invalid. The answer is not trusted,
 * because the front processes traffic from untrusted callers.
 */
export function parseFrontState(bytes: Uint8Array): FrontState {
  return state(parseJson(bytes), 'front');
}

const baseOf = (front: string): string => front.replace(/\.service$/, '');

/** Returns the path of the socket at which the front receives instructions. Only root can connect to it. */
export const controlPathOf = (front: string): string => `/run/${baseOf(front)}/control`;
/**
 * Returns the path of the socket that reports the front's `pathFault`, and accepts no instructions. A front of 0.6.0
 * lacks this socket.
 */
export const healthPathOf = (front: string): string => `/run/${baseOf(front)}/health`;
/**
 * Returns the path of the saved copy of the TLS key that the server currently uses. Only root can open the file, and it
 * survives a restart of the front.
 */
export const savedKeyPathOf = (front: string): string => `/run/${baseOf(front)}/key`;
/** Returns the directory in which the front's BPF objects are pinned. */
export const pinsOf = (front: string): string => `/sys/fs/bpf/${baseOf(front)}`;
/** Returns the path of the link to a unit's invocation id, which systemd keeps for the journal while the unit runs. */
export const invocationPathOf = (unit: string): string => `/run/systemd/units/invocation:${unit}`;
