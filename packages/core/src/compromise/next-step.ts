/** When a secret of a compromised host is rotated: only once the intruder cannot get the new version. */
import type { Rotation } from '../rotation/model/phases.ts';
import { isSuperseded } from '../rotation/steps/supersede.ts';
import { isBeforeDisable } from '../rotation/steps/token-start.ts';
import { shortestDeadlineMs } from '../rotation/time/shortest-deadline.ts';
import { type Compromise, type Facts, type Item, isOpen, type SecretItem } from './compromise.ts';

export type SecretStep =
  | { readonly kind: 'wait'; readonly items: readonly Item[] }
  | { readonly kind: 'start'; readonly inMs: number }
  /** The running rotation gets a deadline. Unless `isLast`, another rotation must follow it. */
  | { readonly kind: 'shorten'; readonly inMs: number; readonly isLast: boolean }
  | { readonly kind: 'rotating'; readonly deadlineMs: number | null; readonly isLast: boolean }
  | { readonly kind: 'unconfirmed' }
  | { readonly kind: 'paused' }
  | { readonly kind: 'fixed' }
  | { readonly kind: 'vendor' }
  | { readonly kind: 'likely_key' }
  | { readonly kind: 'canceled' };

/** Time passes between this decision and the check of the deadline. */
const MARGIN_MS = 5_000;

export function decideSecretStep(compromise: Compromise, item: SecretItem, facts: Facts): SecretStep {
  const {
    running,
    highest = 0,
    valid = [],
    hasNoDeadline,
    needsPerson,
    isLikelyKey,
  } = facts.secrets.get(item.name) ?? {};
  if (valid.every((version) => version > item.upTo)) return { kind: 'unconfirmed' };
  const items = compromise.items.filter((other) => isOpen(other) && comesBefore(other, item.name));
  if (items.length > 0) return { kind: 'wait', items };
  if (needsPerson !== undefined && running === undefined) return { kind: needsPerson };
  if (isLikelyKey) return leaveToPerson(item, running);
  const isMaster = item.name === 'master';
  const share = (isWhole: boolean): number =>
    Math.max(Math.ceil(compromise.windowMs / (isWhole ? 1 : 2)), shortestDeadlineMs(facts.heartbeatMs) + MARGIN_MS);
  const start = { kind: 'start', inMs: share(item.hasWaited !== true) } as const;
  if (running === undefined) {
    if (isMaster && highest > item.upTo) return { kind: 'rotating', deadlineMs: null, isLast: true };
    // Starting again and again would create credentials in another system without end.
    return item.wasStarted === true ? { kind: 'canceled' } : start;
  }
  if (hasNoDeadline && running.pausedBecause !== null) return { kind: 'paused' };
  if (hasNoDeadline) return { kind: 'rotating', deadlineMs: null, isLast: running.to > item.upTo };
  // After a planned rotation, an operator could enable the leaked token again.
  const isLast = running.to > item.upTo && (isMaster || running.reason === 'leak');
  if (!isLast && (isMaster || running.lacksValue || isSuperseded(running, 'leak'))) return start;
  // No host switches during a pause, so a deadline would lock out healthy ones.
  if (running.pausedBecause !== null) return { kind: 'paused' };
  const inMs = share(isLast);
  const { deadlineMs } = running.terms;
  const isLate = (isMaster || isBeforeDisable(running.phase)) && (deadlineMs ?? Infinity) > facts.nowMs + inMs;
  return isLate ? { kind: 'shorten', inMs, isLast } : { kind: 'rotating', deadlineMs, isLast };
}

/** The hub starts no rotation, and neither replaces nor shortens that of an operator. */
function leaveToPerson({ upTo }: SecretItem, running: Rotation | undefined): SecretStep {
  if (running?.reason !== 'leak' || running.to <= upTo) return { kind: 'likely_key' };
  if (running.pausedBecause !== null) return { kind: 'paused' };
  return { kind: 'rotating', deadlineMs: running.terms.deadlineMs, isLast: true };
}

function comesBefore(item: Item, secret: string): boolean {
  switch (item.kind) {
    case 'host':
    case 'pins':
    case 'platform':
      return true;
    case 'issuer':
    case 'issuer-login':
    case 'store-login':
      return item.secret === secret;
    // With the master key, the intruder can pose as any host in the rotation of a token.
    case 'secret':
      return item.name === 'master' && secret !== 'master';
    default:
      return false;
  }
}
