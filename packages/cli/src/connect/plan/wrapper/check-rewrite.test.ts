// biome-ignore-all lint/suspicious/noTemplateCurlyInString: systemd writes variables like this

import { type Command, formatCommand, parseCommands } from '@rollcall/core/internal/units';
import { encodeCredential } from '@rollcall/core/issuers';
import { expect, it } from 'vitest';
import { checkRewrite } from './check-rewrite.ts';
import { findValues } from './secret-values.ts';
import { rewriteCommand } from './wrap-command.ts';

const TOKEN = 'token+of+the+whole+fleet';
const held = [
  { secret: 'fleet', versions: [{ version: 1, token: TOKEN }] },
  { secret: 'db', versions: [{ version: 1, token: encodeCredential({ user: 'app', password: 'shop' }) }] },
];
const variables = {
  TOKEN,
  DB_USER: 'app',
  DB_PASSWORD: 'shop',
  PLAIN: `--token ${TOKEN} -v --tls-key /etc/a.key`,
  MIXED: `-t ${TOKEN} --smtp-pass hunter22`,
};

function connect(line: string): string {
  const commands = parseCommands([`[Service]\nExecStart=${line}`]) as [Command];
  const unit = { id: 'a.service', variables: new Map(Object.entries(variables)), commands };
  const wanted = held.map(({ secret }) => ({ secret, variable: undefined }));
  const command = rewriteCommand(unit, commands[0], { moves: [], ...findValues(unit, wanted, held) });
  checkRewrite(unit, command, held);
  return formatCommand(command);
}

it.each([
  ['another secret', '/a $MIXED', '/a $PLAIN', '/a --token {rollcall:TOKEN} -v --tls-key /etc/a.key'],
  ['in a form', `/a ${btoa(TOKEN)}`, `/a ${TOKEN}`, '/a {rollcall:TOKEN}'],
  [
    'user name of a database login',
    '/a -u app -p $DB_PASSWORD',
    '/shop -u $DB_USER -p $DB_PASSWORD',
    '/shop -u {rollcall:DB_USER} -p {rollcall:DB_PASSWORD}',
  ],
  ['as code', '/bin/sh -ec "a ${TOKEN}"', '/bin/sh -ec "a $TOKEN"', '/bin/sh -ec "a $TOKEN"'],
])('refuses with "%s"', (reason, refused, control, rewritten) => {
  const details = expect.objectContaining({ reason: expect.stringContaining(reason) });
  expect(() => connect(refused)).toThrow(expect.objectContaining({ details }));
  expect(connect(control)).toBe(rewritten);
});
