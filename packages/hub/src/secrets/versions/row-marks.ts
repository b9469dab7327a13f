/** Shows which secrets have changed, so that a change of one does not make the hub verify and decrypt them all. */
import { hash } from 'node:crypto';
import { compileOnce } from '../../database/compile-once.ts';
import { keptUntilChanged } from '../../database/kept-rows.ts';
import type { Db, SecretVersionsTable } from '../../database/schema.ts';
import { readVersionRows } from './version-rows.ts';

/** For each secret, a digest of every column that `readSecret` reads. Damage to a row changes it too. */
export async function readRowMarks(db: Db): Promise<ReadonlyMap<string, string>> {
  const texts = new Map<string, string>();
  const add = (secret: string, text: string): void => void texts.set(secret, (texts.get(secret) ?? '') + text);
  for (const row of await db.selectFrom('secrets').selectAll().execute()) add(row.name, textOf(row));
  for (const [secret, digest] of digestVersions(await readVersionRows(db))) add(secret, digest);
  for (const row of await selectNewestRotations(db)) add(row.secret, textOf(row));
  return new Map([...texts].map(([secret, text]) => [secret, hash('sha256', text, 'binary')]));
}

const selectNewestRotations = compileOnce((db) => {
  const newest = db
    .selectFrom('rotations')
    .select((e) => ['secret', e.fn.max('to_version').as('to_version')])
    .groupBy('secret');
  return db
    .selectFrom('rotations')
    .innerJoin(newest.as('newest'), (join) =>
      join.onRef('newest.secret', '=', 'rotations.secret').onRef('newest.to_version', '=', 'rotations.to_version'),
    )
    .selectAll('rotations')
    .modifyEnd(keptUntilChanged('rotations'));
});

const digested = new WeakMap<object, readonly (readonly [secret: string, digest: string])[]>();

function digestVersions(rows: readonly SecretVersionsTable[]): readonly (readonly [string, string])[] {
  const digests =
    digested.get(rows) ??
    [...Map.groupBy(rows, ({ secret }) => secret)].map(
      ([secret, own]) => [secret, hash('sha256', own.map(textOf).join(''))] as const,
    );
  digested.set(rows, digests);
  return digests;
}

function textOf(row: object): string {
  return JSON.stringify(Object.values(row).map(toPlain));
}

function toPlain(value: unknown): unknown {
  return value instanceof Uint8Array ? [Buffer.from(value).toString('base64')] : value;
}
