import { utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import { expect, it } from 'vitest';
import { reportTokenFiles } from './report-token-files.ts';
import { tokenAssignment, tokenText } from './token-file.fixture.ts';

it.each([
  ['the assigned token', tokenText(1), 1],
  ['a token that the owner of the file chose', 'chosen-by-the-owner-1234', null],
])('confirms a version only for the assigned value: %s', (_what, text, version) => {
  const file = { name: 'web', path: '/etc/web', secret: 'fleet', version: 1, revision: 1, state: 'reloaded' } as const;
  const { tokenFiles } = reportTokenFiles(
    [{ ...file, live: new SecretBytes('token', utf8(text)) }],
    new SecretBytes('host-key', new Uint8Array(32)),
    new Map([['fleet', tokenAssignment()]]),
  );
  expect(tokenFiles).toMatchObject([{ version }]);
});
