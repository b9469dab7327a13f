/** The metrics of what depends on secrets. */

import { faults } from '@rollcall/core/internal/faults';
import { metricTable } from '@rollcall/protocol';
import type { Caches } from '../../hub.ts';
import { listIssuerStates } from '../health/issuer-states.ts';
import type { DependentsReading, TimedFault } from '../health/watch-faults.ts';
import { samples } from './rotation-values.ts';

type Name =
  | 'rollcall_dependents_unhealthy'
  | 'rollcall_dependent_fault_seconds'
  | 'rollcall_dependents'
  | `rollcall_issuer_${'silent' | 'failing' | 'unknown_credentials'}`;

export async function secretValues(
  hub: Caches,
  { unhealthy, counts }: DependentsReading,
): Promise<Record<Name, ReturnType<typeof samples>>> {
  const tokens = hub.secrets.tokens();
  const issuers = await listIssuerStates(hub);
  const groups = Map.groupBy(unhealthy, ({ secret, fault }) => `${secret} ${fault}`);
  const byFault = (add: (sum: number, row: TimedFault) => number): ReturnType<typeof samples> =>
    tokens.flatMap((secret) =>
      faults.map((fault) => ({
        labels: { secret, fault },
        value: groups.get(`${secret} ${fault}`)?.reduce(add, 0) ?? 0,
      })),
    );
  return {
    rollcall_dependents_unhealthy: byFault((sum, { count = 1 }) => sum + count),
    rollcall_dependent_fault_seconds: byFault((most, { lastedMs }) => Math.max(most, Math.floor(lastedMs / 1_000))),
    rollcall_dependents: tokens.flatMap((secret) =>
      metricTable.rollcall_dependents.labels.health.map((health) => ({
        labels: { secret, health },
        value: counts.get(secret)?.[health] ?? 0,
      })),
    ),
    rollcall_issuer_silent: samples('secret', tokens, (name) => issuers.get(name)?.fault === 'issuer_silent'),
    rollcall_issuer_failing: samples('secret', tokens, (name) => issuers.get(name)?.fault === 'issuer_problem'),
    rollcall_issuer_unknown_credentials: samples('secret', tokens, (name) => issuers.get(name)?.unknownCredentials),
  };
}
