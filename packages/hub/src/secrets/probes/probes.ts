/**
 * Results of the probes that the hub sent to verifiers of shared tokens. Kept in memory only: after a restart the hub
 * probes again.
 */
import { encodeBase64url } from '@rollcall/core/bytes';
import { backoffMs } from '@rollcall/core/liveness';
import type { Random } from '@rollcall/core/ports';
import type { Probe } from '@rollcall/core/rotation';
import type { VerifierRow } from '@rollcall/protocol';

/** Sends one token to the real listener of a verifier. Rejects if there is no usable answer. */
export interface AskVerifier {
  /**
   * Probes the fleet listener of this hub. As a `probe`, no auth method is checked; as a `caller`, the hub treats the
   * request like any other. With `host`, the token is that host's token instead of a shared one.
   */
  replica(token: string, as?: 'probe' | 'caller', host?: string): Promise<'accepted' | 'refused'>;
  /** Probes a reachable host at its registered address. The request also has a command credential of the hub. */
  host(target: ProbedHost, token: string): Promise<'accepted' | 'refused'>;
  /** Probes a program without an agent at the URL that an operator declared. */
  url(target: Pick<VerifierRow, 'url' | 'header'>, token: string): Promise<'accepted' | 'refused'>;
}

export interface ProbedHost {
  readonly host: string;
  readonly address: string;
}

export interface Probes {
  /** A per-process random value that identifies the hub's own probes. */
  readonly mark: string;
  /** Returns the participant's result for `state` (a host's revision or the rotation phase), or `null`. */
  find(secret: string, participant: string, state: string): Probe | null;
  write(secret: string, participant: string, state: string, probe: Probe): void;
  /** Call when the rotation of the token has ended. */
  forget(secret: string): void;
  /** Backs off the next probe for this state. `problem`: the error code, if the verifier gave no usable answer. */
  recordFailure(secret: string, participant: string, state: string, nowMonotonicMs: number, problem?: string): void;
  /** After a usable answer: when to probe again in the same state. */
  repeatAt(secret: string, participant: string, state: string, monotonicMs: number): void;
  /** Why the last probe for this state got no usable answer. */
  problemOf(secret: string, participant: string, state: string): string | undefined;
  /** Monotonic time of the next probe; in the past if none has failed. */
  retryAt(secret: string, participant: string, state: string): number;
}

interface Failure {
  readonly state: string;
  readonly times: number;
  readonly againAtMs: number;
  readonly problem: string | undefined;
}

export function createProbes(random: Random): Probes {
  const held = new Map<string, { readonly state: string; readonly probe: Probe }>();
  const failed = new Map<string, Failure>();
  const findFailure = (secret: string, participant: string, state: string) => {
    const found = failed.get(`${secret} ${participant}`);
    return found?.state === state ? found : undefined;
  };
  return {
    mark: encodeBase64url(random(32)),
    find: (secret, participant, state) => {
      const found = held.get(`${secret} ${participant}`);
      return found?.state === state ? found.probe : null;
    },
    write: (secret, participant, state, probe) => void held.set(`${secret} ${participant}`, { state, probe }),
    forget: (secret) => {
      for (const results of [held, failed]) {
        for (const key of results.keys()) if (key.startsWith(`${secret} `)) results.delete(key);
      }
    },
    recordFailure: (secret, participant, state, nowMs, problem) => {
      const times = (findFailure(secret, participant, state)?.times ?? 0) + 1;
      const againAtMs = nowMs + backoffMs(times - 1, random);
      failed.set(`${secret} ${participant}`, { state, times, againAtMs, problem });
    },
    repeatAt: (secret, participant, state, againAtMs) =>
      void failed.set(`${secret} ${participant}`, { state, times: 0, againAtMs, problem: undefined }),
    problemOf: (secret, participant, state) => findFailure(secret, participant, state)?.problem,
    retryAt: (secret, participant, state) =>
      findFailure(secret, participant, state)?.againAtMs ?? Number.NEGATIVE_INFINITY,
  };
}
