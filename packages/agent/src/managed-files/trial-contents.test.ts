import { utf8 } from '@rollcall/core/bytes';
import { parseVariables } from '@rollcall/core/internal/credentials';
import { SecretBytes } from '@rollcall/core/keys';
import { createWordSearch } from '@rollcall/core/search';
import { expect, it } from 'vitest';
import { tokenAssignment } from '../token-files/token-file.fixture.ts';
import { approvePlaces } from './approve-places.ts';
import { listEditions } from './edit-file.ts';
import type { FileAssignment } from './secondary.ts';
import { assertRotatable } from './trial-contents.ts';

const KEY = 'Qm7xW2pLr9Tz4Kd8Hn3Vb6Yc';

function holding(...values: string[]): FileAssignment {
  const accept = values.map((text, at) => ({ version: at + 1, value: new SecretBytes('token', utf8(text)) }));
  return tokenAssignment({ accept, send: 1 });
}

function connect(text: string, held: FileAssignment): void {
  assertRotatable('/etc/app', utf8(text), held, approvePlaces('/etc/app', utf8(text), held, {}));
}

it('refuses a setting that cannot take the list of a key', () => {
  const held: FileAssignment = { ...holding(KEY), isKey: true, list: { format: 'json' } };
  expect(() => connect(`["${KEY}"]`, held)).not.toThrow();
  expect(() => connect(`encrypt = "${KEY}"\n`, held)).toThrow(
    expect.objectContaining({ code: 'managed_file_unsupported' }),
  );
});

it.each([
  [`{"Db": "Host=db;Database=shop;Username=shop;Password=${KEY}"}`, true],
  [`{"Db": "Server=db;User Id=shop;Pwd=${KEY};Database=shop"}`, true],
  [`url=jdbc:postgresql://db/shop?user=shop&password=${KEY}\n`, true],
  [`db.url=jdbc:postgresql://db/shop\ndb.username=shop\ndb.password=${KEY}\n`, true],
  [`DB_USER=shop\nDB_PASSWORD=${KEY}\n`, true],
  [`DB_PASSWORD=${KEY}\n`, false],
])('connects a PostgreSQL login in %j only if its user can change too: %s', (text, canChange) => {
  const variables = new Map(Object.entries({ DB_PASSWORD: KEY, DB_USER: 'shop', DB_NAME: 'shop' }));
  const attempt = (): void => connect(text, holding(parseVariables(variables, undefined, { database: 'postgres' })));
  if (canChange) expect(attempt).not.toThrow();
  else expect(attempt).toThrow(expect.objectContaining({ code: 'managed_file_unsupported' }));
});

it('finds a key with spaces, replaces it, and restores it in a rollback', () => {
  const old = 'x#K{ 9$v|Lq)7 +Zp;w<2@Rt^m8 ,Ye~4`Bn!c6&Hs=1[Dg';
  const fileWith = (key: string): string => `<?php\ndefine( 'AUTH_KEY', '${key}' );\n`;
  const content = utf8(fileWith(old));
  const both = holding(old, KEY);
  expect(createWordSearch([Buffer.from(old)])(Buffer.from(`\n${fileWith(old)}`)).size).toBe(1);
  connect(fileWith(old), holding(old));
  const { approval } = approvePlaces('/etc/app', content, holding(old), {});
  const next = listEditions('/etc/app', content, both, { earlier: [], escapes: [] }, approval).byHolding.get(2);
  const back = next && listEditions('/etc/app', next.content, both, next.learned, approval).byHolding.get(1);
  expect([next?.content.toString(), back?.content.toString()]).toEqual([fileWith(KEY), fileWith(old)]);
});
