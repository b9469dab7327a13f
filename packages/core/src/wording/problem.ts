/** Defines a problem as clients see it, and reads the names of the hosts and services that it affects. */

import { VERIFIER_PREFIX } from '../keys/participant.ts';
import type { Reason } from '../rotation/index.ts';

/** A blocker or an unverified item as the hub sends it, with all affected hosts and programs. */
export interface Problem extends Omit<Reason, 'code' | 'atMs' | 'untilMs'> {
  readonly code: string;
  readonly names: readonly string[];
  readonly at?: string;
  readonly until?: string;
  readonly count?: number;
  /** `place` is the name of one or more processes. */
  readonly isProcess?: boolean;
  /** Set if the names have different times. `at` is then the latest. */
  readonly earliestAt?: string;
  /** Set if an operator has accepted it. */
  readonly accepted?: unknown;
  /** Whether the hub expects time to clear it. */
  readonly verdict?: string;
  /** Set if it should have cleared within minutes, and has lasted far longer. */
  readonly stuckSince?: string;
}

const ISSUER_PREFIX = 'issuer:';

/** Returns the name for people, such as `api on web-1` for the service `web-1/api`. */
export function nameOf(participant: string): string {
  if (participant === 'replica:local') return 'the hub';
  if (participant.startsWith(ISSUER_PREFIX)) return `the issuer on ${participant.slice(ISSUER_PREFIX.length)}`;
  const at = participant.indexOf('/');
  return at < 0 ? participant : `${participant.slice(at + 1)} on ${participant.slice(0, at)}`;
}

/** Returns the host of a host's or a service's name, and `undefined` for any other name. */
export function hostOf(who: string, secret: string): string | undefined {
  const isOther = [secret, 'registry', 'hub'].includes(who) || /:|^\d+\.\d+\.\d+\.\d+$/.test(who);
  return isOther ? undefined : who.split('/')[0];
}

/** Like `hostOf`, but also returns the host that runs an issuer. */
export function agentOf(who: string, secret: string): string | undefined {
  return who.startsWith(ISSUER_PREFIX) ? who.slice(ISSUER_PREFIX.length) : hostOf(who, secret);
}

/** Returns whether the name belongs to a service, with or without an agent. */
export function isServiceName(name: string): boolean {
  return name.includes('/') || name.startsWith(VERIFIER_PREFIX);
}
