/** Which programs send which version of a shared token, as far as verifiers have seen them. */
import { limits } from '../../limits.ts';
import type { SourceLimits, UseSource } from './evidence.ts';
import { keepFairly } from './keep-fairly.ts';

/** The last known use of the token by one program. */
export interface Caller extends Pick<UseSource, 'address' | 'userAgent' | 'host' | 'atMs'> {
  readonly version: number;
  readonly verifier: string;
  /** Its first use of this version during the rotation. */
  readonly sinceMs?: number;
  /** The name of the row of `settlingRules` by which it holds the rotation. */
  readonly rule?: string;
  /** The other version came later, but perhaps from another program with the same address and user agent. */
  readonly isAmbiguous?: true;
  /** How many separate runs with this version the hub remembers, if there are several. */
  readonly runCount?: number;
  /** Until then, the hub waits for its next run, and no person is needed. */
  readonly untilMs?: number;
  /** The only host that sends its heartbeats from this address. */
  readonly place?: string;
  /** The address of its pod, if `address` names a Kubernetes workload. */
  readonly pod?: string;
}

/**
 * The user agent that an agent reports for a request that looks like a probe, but does not prove it. It counts as a use.
 * It is never a caller that has yet to switch, because an agent that has both versions proves its probes.
 */
export const UNVERIFIED_PROBE = 'rollcall-probe/unverified';

/** Identifies a caller by host, address and user agent. */
export function callerKey({ host, address, userAgent }: Pick<Caller, 'host' | 'address' | 'userAgent'>): string {
  return [host ?? '', address, userAgent].join('\n');
}

/** Callers whose latest request used this version, newest first. Disabling it would lock them out. */
export function callersBehind(
  callers: Iterable<Caller>,
  version: number,
  { most, networkOf }: SourceLimits,
): readonly Caller[] {
  const behind = [...callers]
    .filter((caller) => caller.version === version && caller.userAgent !== UNVERIFIED_PROBE)
    .sort((a, b) => b.atMs - a.atMs);
  return keepFairly(behind, most, ({ address }) => networkOf(address));
}

/** What HTTP and database clients send by default. It does not tell two programs apart. */
const GENERIC_USER_AGENT =
  /^(?:$|(?:curl|wget|httpie|python|go-http-client|java|okhttp|apache-httpclient|node|undici|axios|ruby|libwww-perl|http-tiny|guzzlehttp|mozilla|psql|pg_dump|pg_restore|postgresql jdbc driver|postgres\.js)(?:$|\/)|(?:python|java)-[\w-]+\/|node-fetch)/i;

/** A service needs this long to notice a new token file and to report a use. */
export const SERVICE_LAG_MS = 3_000;

/** How long after a switch the hub can still learn of a correct use of the previous version. */
export function reportLagMs(heartbeatMs: number): number {
  return limits.freshIntervals * heartbeatMs + SERVICE_LAG_MS;
}

export function isGenericName(userAgent: string): boolean {
  return GENERIC_USER_AGENT.test(userAgent);
}

/**
 * The last uses of each caller, newest first. The hosts that reported them share the room, so that one host cannot
 * displace the reports of the others by inventing callers. A caller keeps the reports of two hosts. With only one, a
 * host could replace the report of another with its own, and then displace that.
 */
export function latestCallers(uses: readonly Caller[], most: number): readonly Caller[] {
  const reporters = new Map<string, readonly string[]>();
  const kept: Caller[] = [];
  for (const use of uses.toSorted((a, b) => b.atMs - a.atMs)) {
    const hosts = reporters.get(callerKey(use)) ?? [];
    if (hosts.length === 2 || hosts.includes(reporterOf(use))) continue;
    reporters.set(callerKey(use), [...hosts, reporterOf(use)]);
    kept.push(use);
  }
  return keepFairly(kept, most, reporterOf);
}

/** The host of the verifier. */
export function reporterOf({ verifier }: Pick<Caller, 'verifier'>): string {
  return verifier.replace(/\/.*/, '');
}
