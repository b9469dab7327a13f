/** A pool in words. Commands are in backticks. */

import { citeCommand } from '../remedies/fix.ts';
import { formatSpan } from './age.ts';

interface Pool {
  readonly expireAfterMs: number | null;
  readonly expiryPaused: boolean;
  readonly vanishedHosts?: 'stop' | 'warn';
  readonly jwt: object | null;
  readonly tokens: readonly object[];
}

export function describeJoining({ jwt, tokens }: Pool): string {
  return [...(jwt === null ? [] : ['jwt']), ...(tokens.length === 0 ? [] : ['token'])].join(', ') || 'closed';
}

export function describeExpiry({ expireAfterMs, expiryPaused }: Pool): string {
  if (expireAfterMs === null) return 'never';
  return expiryPaused ? 'paused' : `after ${formatSpan(expireAfterMs)}`;
}

/** `undefined` if the pool's hosts never expire. */
export function describeVanishing({ expireAfterMs, vanishedHosts }: Pool): string | undefined {
  const rules = { stop: 'stop rotations', warn: 'only warn', unset: 'their services only warn' };
  return expireAfterMs === null ? undefined : rules[vanishedHosts ?? 'unset'];
}

export function describePausedExpiry(name: string): readonly [fact: string, fix: string] {
  return [
    `Many hosts of ${name} stopped sending heartbeats at the same time. The cause may be a network partition.`,
    `If the hosts no longer exist, run ${citeCommand('pool expire', name)}.`,
  ];
}

export function describeDamagedPool(name: string): readonly [fact: string, fix: string] {
  return [`The settings of ${name} are damaged.`, `Set them again: ${citeCommand('pool add', name)}`];
}
