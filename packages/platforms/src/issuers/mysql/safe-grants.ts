/** A statement that fails at a replica stops it. These give and take grants so that they also succeed where something is missing. */
import { type Grant, isOnTable, missingRights, namesIn, statementsOf, without } from './grants.ts';
import { quoteText, type Session } from './sql.ts';

/** How the grants of an account must change. */
export interface Difference {
  readonly name: string;
  readonly wanted: readonly Grant[];
  readonly missing: readonly Grant[];
  readonly extra: readonly Grant[];
}

/** `own` are the issuer's grants. */
export function giveSafely(session: Session, own: readonly Grant[], { name, wanted, missing }: Difference): string[] {
  const carriers = carriersOf(session, own, missing);
  return [
    ...missing.filter(({ on }) => on === '').map(({ what }) => `CREATE ROLE IF NOT EXISTS ${what}`),
    ...statementsOf('give', [...missing, ...without(carriers, missing)], name),
    ...statementsOf('take', without(carriers, [...wanted, ...missing]), name),
  ];
}

/** A REVOKE fails where the grant is missing, so this repeats the grant first. The primary would refuse the `stale` ones. */
export function takeSafely(
  session: Session,
  own: readonly Grant[],
  difference: Difference,
  stale: readonly Grant[],
): string[] {
  const { name, extra } = difference;
  const missing = without(extra, stale).filter(({ isDenial }) => !isDenial);
  return [...giveSafely(session, own, { ...difference, missing }), ...statementsOf('take', extra, name)];
}

/** The grants that fail wherever their column, routine or table is missing. */
export function findFragile(session: Session, own: readonly Grant[], grants: readonly Grant[]): Grant[] {
  const carried = new Set(carriersOf(session, own, grants).map(({ on }) => on));
  return grants.filter((one) => isOnRoutine(one) || (isOnTable(one) && (one.column !== '' || !carried.has(one.on))));
}

/** The grants that this server would refuse, because it lacks their column, routine or table. */
export async function findAbsent({ query }: Session, grants: readonly Grant[]): Promise<Grant[]> {
  const absent: Grant[] = [];
  const onObjects = grants.filter((one) => isOnTable(one) || isOnRoutine(one));
  for (const [on, same] of Map.groupBy(onObjects, (grant) => grant.on)) {
    const [database, object] = namesIn(on).map(quoteText);
    const kind = same.some(isOnTable) ? 'table' : 'routine';
    const where = `where ${kind}_schema = ${database} and ${kind}_name = ${object}`;
    const exists =
      same.some(({ what }) => what === 'CREATE') ||
      (await query(`select 1 from information_schema.${kind}s ${where}`)).length > 0;
    const columns = same.some(({ column }) => column !== '')
      ? await query<{ name: string }>(`select column_name as name from information_schema.columns ${where}`)
      : [];
    const hasColumn = (column: string): boolean =>
      columns.some(({ name }) => name.toLowerCase() === namesIn(column)[0]?.toLowerCase());
    absent.push(...same.filter(({ column }) => (column === '' ? !exists : !hasColumn(column))));
  }
  return absent;
}

/** Servers accept a grant on a missing table if it includes CREATE. The account is locked while it has that privilege. */
function carriersOf(session: Session, own: readonly Grant[], grants: readonly Grant[]): Grant[] {
  return [...new Set(grants.filter((one) => isOnTable(one) && one.column === '').map(({ on }) => on))]
    .map((on) => ({ what: 'CREATE', column: '', on, option: '', isDenial: false }))
    .filter((carrier) => missingRights(session, own, [carrier]).length === 0);
}

function isOnRoutine({ on }: Grant): boolean {
  return /^(?:PROCEDURE|FUNCTION|PACKAGE) /.test(on);
}
