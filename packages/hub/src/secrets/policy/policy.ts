/** Stores the policies of secrets, and prepares them for the cache. Period, schedule and terms are in the schedule's record. */
import { isTimeZone, type Policy, parseRanges, type RunPolicy } from '@rollcall/core/internal/policy';
import { limits } from '@rollcall/core/limits';
import { parseDuration } from '@rollcall/core/time';
import { type KeyedRecord, keyedRecord } from '../../database/records.ts';
import type { Db } from '../../database/schema.ts';
import type { Readable } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';

type StoredPolicy = Omit<Policy, 'every' | 'schedule' | 'auto' | 'batch'>;

export const policyRecord: KeyedRecord<StoredPolicy> = keyedRecord('policy');

/** The last rotation that a schedule started. That rotation can outlast its schedule. */
export const scheduledRunRecord: KeyedRecord<{ readonly id: string } & Pick<RunPolicy, 'commandedUntilMs'>> =
  keyedRecord('scheduled_run');

export interface LivePolicy extends Pick<RunPolicy, 'unattended' | 'hours' | 'isUnreadable'> {
  readonly owner?: string;
  readonly switch?: 'together';
  readonly quietWindowMs?: number;
}

export interface LivePolicies {
  readonly bySecret: ReadonlyMap<string, LivePolicy>;
  readonly shortestPeriodMs: number;
}

interface PolicyHub {
  readonly secrets: { policies(): LivePolicies };
  readonly settings: { readonly quietWindowMs: number };
}

const NO_POLICY: LivePolicy = {};
/** The hub's window could be shorter than the one that was lost. */
const UNREADABLE: LivePolicy = { isUnreadable: true, quietWindowMs: limits.policyDurationMaxMs };

/** From memory. A transaction sees every policy that was committed before it began. */
export function policyOf({ secrets }: Pick<PolicyHub, 'secrets'>, secret: string): LivePolicy {
  return secrets.policies().bySecret.get(secret) ?? NO_POLICY;
}

export function quietWindowOf(hub: PolicyHub, secret: string): number {
  return policyOf(hub, secret).quietWindowMs ?? hub.settings.quietWindowMs;
}

export async function loadPolicies(db: Db, vault: Vault): Promise<LivePolicies> {
  const stored = await policyRecord.list(db, vault);
  const schedules = await keyedRecord<Pick<Policy, 'every'>>('rotation_schedule').list(db, vault);
  const periods = schedules.flatMap(([, one]) => (one === 'unreadable' ? [] : (one.every ?? [])));
  return {
    bySecret: new Map(stored.map(([secret, policy]) => [secret, prepare(policy)])),
    shortestPeriodMs: Math.min(...periods.map(parseDuration)),
  };
}

function prepare(stored: Readable<StoredPolicy>): LivePolicy {
  if (stored === 'unreadable') return UNREADABLE;
  const { allowedHours = [], timeZone = 'UTC', quietWindow, ...rest } = stored;
  // A replica with older time zone data may not know the zone.
  if (timeZone !== 'UTC' && !isTimeZone(timeZone)) return UNREADABLE;
  const ranges = allowedHours.flatMap((text) => parseRanges(text) ?? []);
  return {
    ...rest,
    ...(ranges.length > 0 && { hours: { ranges, timeZone } }),
    ...(quietWindow !== undefined && { quietWindowMs: parseDuration(quietWindow) }),
  };
}
