/** Equal dependents on many hosts as one entry. */
import type { Dependent } from '../dependents/dependent.ts';
import { nameDependent } from './dependents.ts';

export interface DependentGroup<Row extends Dependent = Dependent> {
  readonly first: Row;
  /** The first few. */
  readonly hosts: string[];
  readonly count: number;
}

const NAMED_HOSTS = 5;

/** Keeps the order. */
export function groupDependents<Row extends Dependent>(
  rows: readonly Row[],
  stateOf: (row: Row) => unknown = ({ problem, isAccepted }) => [problem, isAccepted],
): DependentGroup<Row>[] {
  const keyOf = (row: Row): string =>
    JSON.stringify([
      row.secret,
      row.kind,
      row.uri ?? row.path ?? row.name,
      row.host === null && row.pool,
      stateOf(row),
    ]);
  return [...Map.groupBy(rows, keyOf).values()].flatMap((same) => {
    const hosts = same.slice(0, NAMED_HOSTS).flatMap(({ host }) => host ?? []);
    return same.slice(0, 1).map((first) => ({ first, hosts, count: same.length }));
  });
}

/** Such as `service api on web-1, web-2`. Contains text from hosts. */
export function nameGroup({ first, hosts, count }: DependentGroup): string {
  if (hosts.length === 0) return nameDependent(first);
  const more = count > hosts.length ? ` and ${count - hosts.length} more` : '';
  return nameDependent({ ...first, host: hosts.join(', ') + more });
}
