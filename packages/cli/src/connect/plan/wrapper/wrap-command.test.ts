// biome-ignore-all lint/suspicious/noTemplateCurlyInString: systemd writes variables like this

import { type Command, formatCommand, parseCommands } from '@rollcall/core/internal/units';
import { expect, it } from 'vitest';
import { movesPort, type Rewrite, rewriteCommand } from './wrap-command.ts';

const move = { from: { port: 8080 }, to: { host: '127.0.0.1', port: '18080' }, isOptional: false };

function rewrite(
  line: string,
  variables: Record<string, string>,
  changes: Partial<Rewrite> = { moves: [move] },
): string {
  const [command] = parseCommands([`[Service]\nExecStart=${line}`]) as [Command];
  const unit = { id: 'app@8080.service', variables: new Map(Object.entries(variables)) };
  return formatCommand(rewriteCommand(unit, command, { moves: [], secretValues: [], changing: new Set(), ...changes }));
}

it.each<[string, Record<string, string>, string]>([
  ['/a --port 8080 $MORE %H 80800', {}, '/a --port 18080 $MORE %H 80800'],
  ['/a -p8080', {}, '/a -p18080'],
  ['/a --bind=[::]:%i /etc/%i.conf', {}, '/a --bind=127.0.0.1:18080 /etc/%i.conf'],
  ['/a --host 0.0.0.0 --port ${PORT} -v 0', { PORT: '8080' }, '/a --host 127.0.0.1 --port 18080 -v 0'],
  ['/a $OPTIONS', { OPTIONS: '-l :8080 "5% $"' }, '/a -l 127.0.0.1:18080 "5%% $$"'],
  [
    '/a http://0.0.0.0:8080/ db:8080 --advertise-port 8080',
    {},
    '/a http://127.0.0.1:18080/ db:8080 --advertise-port 8080',
  ],
  ['/sh -c "exec a 8080 %H ${HOME}"', {}, '/sh -c "exec a 18080 %H ${HOME}"'],
  ['-/a', { PORT: '8080', HOST: '0.0.0.0', PUBLIC_PORT: '8080' }, '-/usr/bin/env PORT=18080 HOST=127.0.0.1 /a'],
])('moves the port of %s', (line, variables, moved) => {
  expect(rewrite(line, variables)).toBe(moved);
});

it.each(['/a --config a.conf', '/a --port 8080 --limit 8080'])('leaves the port of %s to the user', (line) => {
  expect(() => rewrite(line, {})).toThrow(expect.objectContaining({ code: 'unit_port_unclear' }));
  expect(rewrite(line, {}, { moves: [{ ...move, isOptional: true }] })).toBe(line);
});

it('opens a loopback port to the network only if asked', () => {
  expect(() => rewrite('/a localhost:8080', {})).toThrow(expect.objectContaining({ code: 'usage' }));
  const moves = [{ ...move, from: { host: '0.0.0.0', port: 8080 } }];
  expect(rewrite('/a localhost:8080', {}, { moves })).toBe('/a 127.0.0.1:18080');
});

it.each([
  ['/a $TOKEN --key=${TOKEN}', '/a {rollcall:TOKEN} --key={rollcall:TOKEN}'],
  ['/a "Bearer s3%%cret"', '/a "Bearer {rollcall:TOKEN}"'],
  ['/a $OPTIONS', '/a -t {rollcall:TOKEN}'],
  ['/sh -c "a $TOKEN"', '/sh -c "a $TOKEN"'],
  [':/a $TOKEN', ':/a $TOKEN'],
])('passes the current secret to %s', (line, rewritten) => {
  const variables = { TOKEN: 's3%cret', OPTIONS: '-t s3%cret' };
  expect(
    rewrite(line, variables, { secretValues: Object.entries(variables), changing: new Set(Object.keys(variables)) }),
  ).toBe(rewritten);
});

it.each([
  [['/bin/app', '--port', '8080'], true],
  [['/bin/app', '--port', '18080'], false],
  [['/bin/app', '--config', '/etc/app.conf'], false],
])('tells whether the wrapper moves the port of %j, or the operator has', (words, expected) => {
  const unit = { id: 'app.service', variables: new Map<string, string>(), commands: [{ prefix: '', words }] };
  const moves = [{ from: { port: 8080 }, to: { host: '127.0.0.1', port: '18080' }, isOptional: true }];
  expect(movesPort(unit, { moves, secretValues: [], changing: new Set() }, 8080)).toBe(expected);
});
