/** Limits a query to some hosts. */
import { type Expression, expressionBuilder, type SqlBool, sql } from 'kysely';

/** Takes the name of the column that contains the host id. */
export type HostFilter = (column: string) => Expression<SqlBool>;

export const everyHost: HostFilter = () => sql`true`;

/** For at least one and at most `limits.storeBatchRows` hosts. */
export function onlyHosts(ids: readonly string[]): HostFilter {
  return (column) => expressionBuilder()(sql.ref(column), 'in', ids);
}

/** The hosts after `after` up to `last`, in the order of the database. A missing end is open. */
export function hostsAfter(after: string | undefined, last: string | undefined): HostFilter {
  return (column) => {
    const id = sql.ref(column);
    const lower = after === undefined ? sql`true` : sql`${id} > ${after}`;
    return last === undefined ? sql`${lower}` : sql`${lower} and ${id} <= ${last}`;
  };
}
