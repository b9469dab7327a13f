import { hash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { parseKeyList } from '@rollcall/core/internal/uses';
import { expect, it, onTestFinished } from 'vitest';
import { environmentOf } from '../../credentials/environment.ts';
import type { Variables } from '../../credentials/inherited.ts';
import { markOf } from '../../credentials/marks.ts';
import { keepListedKeys, listHiddenVariables } from './keep-listed-keys.ts';

const v2 = { version: 2, token: 'v2' };
const v3 = { version: 3, token: 'v3' };

it.each<[string, string, Variables, string, string]>([
  ['nothing', 'OLD_KEYS=comma', {}, '', 'v2'],
  ['earlier keys in their order', 'OLD_KEYS=comma', { OLD_KEYS: 'b,a,' }, '', 'v2,b,a'],
  ['spaces', 'OLD_KEYS=space', { OLD_KEYS: 'b  a' }, '', 'v2 b a'],
  ['JSON', 'OLD_KEYS=json', { OLD_KEYS: '["a,b", "v2"]' }, '', '["v2","a,b"]'],
  ['the variable of the key', 'comma', { KEY: 'v0,a' }, '', 'v3,v2,a'],
  ['versions', 'OLD_KEYS=comma', { KEY: 'v0', OLD_KEYS: 'v0,v1,v3,a' }, '', 'v2,a'],
  ['the version of an outer run', 'OLD_KEYS=comma', { OLD_KEYS: 'v0,a', ROLLCALL_RUN: markOf('/x', 'v0') }, '', 'v2,a'],
  ['a file from Windows', 'OLD_KEYS=comma', {}, '\uFEFFOLD_KEYS="a,b"\r\n# OLD_KEYS=c\r\n', 'v2,a,b'],
  ['a file with JSON', 'OLD_KEYS=json', {}, 'OLD_KEYS=["a$("]', '["v2","a$("]'],
  ['a file with code', 'OLD_KEYS=comma', {}, 'OLD_KEYS = earlier\nOLD_KEYS=getenv("X")\nOLD_KEYS="$X"', 'v2'],
  ['a word for nothing', 'OLD_KEYS=comma', { OLD_KEYS: 'null' }, '', 'v2'],
  ['broken JSON', 'OLD_KEYS=json', { OLD_KEYS: '[OLD]' }, '', '["v2"]'],
  ['a file that a variable hides', 'OLD_KEYS=comma', { OLD_KEYS: 'a' }, 'OLD_KEYS=b', 'v2,a'],
])('builds the list from %s', (_what, declared, inherited, dotenv, expected) => {
  const path = mkdtempSync(`${tmpdir()}/rollcall-listed-`);
  onTestFinished(() => rmSync(path, { recursive: true }));
  const list = parseKeyList(declared);
  const disabled = [{ version: 1, sha256: hash('sha256', 'v1') }];
  writeFileSync(`${path}/tokens.json`, JSON.stringify({ secret: 'app', send: 3, accept: [v3, v2], disabled, list }));
  writeFileSync(`${path}/.env`, dotenv);
  const launched = keepListedKeys(
    { secret: 'app', path, agentPath: path, variable: 'KEY', files: [`${path}/.env`] },
    inherited,
  );
  const hidden = [...(inherited['KEY'] ? ['KEY'] : []), ...(dotenv.includes('getenv') ? ['OLD_KEYS'] : [])];
  expect(listHiddenVariables(launched, inherited)).toEqual(hidden);
  // A wrapper no longer has the variable when it starts its program.
  const credential = { ...keepListedKeys(launched, {}), ...v3, other: v2, list };
  expect(environmentOf([credential], undefined)[list?.variable ?? 'KEY']).toBe(expected);
});

it.each<[string, object, string, string[]]>([
  ['an unknown key', { mayEncrypt: true }, 'v0', ['KEY']],
  ['an accepted key, without a list', { mayEncrypt: true }, 'v2', ['KEY']],
  ['the same key', { mayEncrypt: true }, 'v3', []],
  ['a key that the list keeps', { mayEncrypt: true, list: parseKeyList('OLD_KEYS=comma') }, 'v2', []],
  ['a token', {}, 'v0', []],
])('judges the replacement of %s', (_what, terms, inherited, hidden) => {
  const path = mkdtempSync(`${tmpdir()}/rollcall-listed-`);
  onTestFinished(() => rmSync(path, { recursive: true }));
  writeFileSync(
    `${path}/tokens.json`,
    JSON.stringify({ secret: 'app', send: 3, accept: [v3, v2], disabled: [], ...terms }),
  );
  expect(listHiddenVariables({ secret: 'app', path, agentPath: path, variable: 'KEY' }, { KEY: inherited })).toEqual(
    hidden,
  );
});
