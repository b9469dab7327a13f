import { expect, it } from 'vitest';
import { markData } from './mark-data.ts';

const text = 'c3f1a9e07b5d4c2e8f6a1b3d5e7f9a0c';
const SETTING = `token = ${text}\n`;
const RECORD = `1001,alice,${text}\n`;
const opens = { kind: 'unit', name: 'web.service', source: 'file', clue: 'directory' };

it.each([
  ['a record that a unit may read', RECORD, [opens], true],
  ['a setting that a unit may read', SETTING, [opens], undefined],
  ['a file that systemd loads', RECORD, [{ ...opens, source: 'environment' }], undefined],
  ['a file without a reader', RECORD, [], undefined],
  ['a file that a connected Compose service was connected without', SETTING, [{ ...opens, hasFiles: true }], true],
])('%s', (_title, content, readers, expected) => {
  const copy = { secret: 'api', version: 1, place: '/var/lib/web/file', readers };
  const [marked] = markData([copy], [{ secret: 'api', version: 1, text, use: 'sent' }], () => content);
  expect(marked?.mayBeData).toBe(expected);
});
