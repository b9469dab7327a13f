/** The unhealthy dependents, each with the class of its fault. */
import type { Dependent } from '@rollcall/core/internal/dependents';
import { classifyFault, type Fault, faults, isWrongAnswer } from '@rollcall/core/internal/faults';
import type { DependentRow } from '@rollcall/protocol/internal/dependents';
import type { Db } from '../../database/schema.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import { type DependentsHub, listUnhealthyDependents } from './list-dependents.ts';
import { reportedDependents } from './reported.ts';

export type FaultRow = DependentRow & { readonly fault: Fault };

/** The most urgent first. `visit` also sees the dependents without a fault. */
export async function listFaults(hub: DependentsHub, db: Db, visit?: (one: Dependent) => void): Promise<FaultRow[]> {
  return (await listUnhealthyDependents(hub, db, visit))
    .flatMap((row) => {
      const fault = faultOf(hub, row);
      return fault === undefined ? [] : { ...row, fault };
    })
    .sort((a, b) => faults.indexOf(a.fault) - faults.indexOf(b.fault));
}

export function hasServiceProblem(hub: DependentsHub, entry: HostEntry): boolean {
  return reportedDependents(hub, entry).some((dependent) => {
    const fault = faultOf(hub, dependent);
    return fault !== undefined && (fault === 'unreachable' || isWrongAnswer(fault));
  });
}

function faultOf({ reports }: DependentsHub, dependent: Dependent): Fault | undefined {
  const files = reports.last(dependent.host ?? '')?.report.tokenFiles;
  return classifyFault(dependent, files?.find(({ name }) => name === dependent.name)?.problem);
}
