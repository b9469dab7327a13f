/**
 * Creates a survey: a snapshot of the fleet that reduces each host's state to a bit mask, with one bit for each filter
 * value. The host list (`fleet-view.ts`) filters and counts these masks without evaluating the hosts again.
 */
import { authMethods } from '@rollcall/core/auth-methods';
import type { HubTime } from '@rollcall/core/rotation';
import { attentionReasons, type FleetQuery, type FleetTotals } from '@rollcall/protocol';
import { type HostEntry, statusOf } from '../../fleet/registry/registry.ts';
import type { Using } from '../../hub.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import { hasPendingKey, hostFlags, livenessAt } from './show-host.ts';

type Deps = Using<'liveness' | 'evidence' | 'replicas'>;

/**
 * How long the survey runs before it yields to other work. This is longer than usual, because an operator is waiting
 * for the result, and each pause takes a millisecond.
 */
const SURVEY_SLICE_MS = 8;
/** The number of buckets in the histogram of remaining certificate lifetimes. */
const CERTIFICATE_EXPIRY_STEPS = 24;

export interface Survey {
  readonly entries: readonly HostEntry[];
  /** For each entry, one bit for each filter value that selects it. */
  readonly states: Int32Array;
  readonly totals: FleetTotals;
  /** A hash of `states`, for detecting that a host's state has changed. */
  readonly checksum: number;
}

const filterValues = {
  status: ['invited', 'active', 'suspended', 'evicted', 'removed'],
  liveness: ['fresh', 'unconfirmed', 'stale'],
  authMethod: [...authMethods, 'none'],
  attention: ['any', ...attentionReasons],
};
type Filter = keyof typeof filterValues;
const filters = Object.keys(filterValues) as Filter[];

let assigned = 0;
const bits = mapFilters((filter) => new Map(filterValues[filter].map((value) => [value, 1 << assigned++])));
const bitOf = (filter: Filter, value = '') => bits[filter].get(value) ?? 0;

const attentionChecks = attentionReasons.map((reason) => ({
  bits: bitOf('attention', reason) | bitOf('attention', 'any'),
  holds: reason === 'pending_key' ? hasPendingKey : hostFlags[reason],
}));

/** Returns a survey of all hosts, or of only the hosts in `pools` if that is given. */
export async function surveyFleet(hub: Deps, pools?: readonly string[]): Promise<Survey> {
  await hub.registry.catchUp();
  const all = hub.registry.entries();
  const entries = pools === undefined ? all : all.filter(({ pool }) => pools.includes(pool ?? ''));
  const time = hub.clock.read();
  const states = new Int32Array(entries.length);
  const hostsInState = new Map<number, number>();
  const certificates = startCertificates(hub.settings.certificateLifetimeMs);
  let at = 0;
  let checksum = 0;
  const visit = (entry: HostEntry) => {
    const state = stateOf(hub, entry, time);
    states[at++] = state;
    checksum = (Math.imul(checksum, 31) + state) | 0;
    hostsInState.set(state, (hostsInState.get(state) ?? 0) + 1);
    if (entry.status !== 'active' || entry.certificateExpiresAt === null) return;
    countCertificate(certificates, entry.certificateExpiresAt - time.nowMs);
  };
  await inSlices(hub.clock, entries, visit, SURVEY_SLICE_MS);
  const totals = { hosts: entries.length, ...mapFilters((filter) => countValues(filter, hostsInState)), certificates };
  return { entries, states, totals, checksum };
}

/** The bits that a host's state must have to match the query. */
export function maskOf(query: FleetQuery): number {
  return filters.reduce((mask, filter) => mask | bitOf(filter, query[filter]), 0);
}

/** Returns the reasons why a host needs an operator's attention. The list is empty for a host that is not active. */
export function attentionOf(hub: Deps, entry: HostEntry, time: HubTime) {
  const state = stateOf(hub, entry, time);
  return attentionReasons.filter((reason) => (state & bitOf('attention', reason)) !== 0);
}

function stateOf(hub: Deps, entry: HostEntry, time: HubTime): number {
  const status = statusOf(entry);
  let state = bitOf('status', status) | bitOf('authMethod', entry.authMethod ?? 'none');
  // A host that is not active is expected to be silent, so liveness and attention do not apply to it.
  if (status !== 'active') return state;
  for (const check of attentionChecks) if (check.holds(hub, entry, time)) state |= check.bits;
  return state | bitOf('liveness', livenessAt(hub, entry, time.monotonicMs));
}

function countValues(filter: Filter, hostsInState: ReadonlyMap<number, number>): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const [state, hosts] of hostsInState) {
    for (const [value, bit] of bits[filter]) if ((state & bit) !== 0) counts[value] = (counts[value] ?? 0) + hosts;
  }
  return counts;
}

function mapFilters<T>(create: (filter: Filter) => T): Record<Filter, T> {
  return Object.fromEntries(filters.map((filter) => [filter, create(filter)])) as Record<Filter, T>;
}

function startCertificates(lifetimeMs: number): FleetTotals['certificates'] {
  const steps = CERTIFICATE_EXPIRY_STEPS;
  return { lifetimeMs, expired: 0, expiring: Array.from({ length: steps }, () => 0) };
}

function countCertificate(certificates: FleetTotals['certificates'], remainingMs: number): void {
  const { lifetimeMs, expiring } = certificates;
  const step = Math.min(Math.floor((expiring.length * remainingMs) / lifetimeMs), expiring.length - 1);
  if (remainingMs <= 0) certificates.expired += 1;
  else expiring[step] = (expiring[step] ?? 0) + 1;
}
