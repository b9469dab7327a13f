import { expect, it } from 'vitest';
import { transcript } from '../../fixtures/transcript.fixture.ts';
import { readSecrets, readService } from '../../run/read-options.ts';
import { readHold, readProxy } from '../../run/read-ports.ts';

it.each([
  ['./job', 'the program is missing'],
  ['--secret fleet=TOKEN -- job', 'VARIABLE=NAME'],
  ['--secret master -- job', 'master key'],
  ['--grant app -- job', '--grant cannot be combined with a program'],
  ['--template a.tmpl -- job', '--template requires {template}'],
  ['--exempt-path /a -- job', '--exempt-path requires --listen'],
  ['--listen :80 -- job', '--listen requires --to'],
  ['--listen :80 --to :80 -- job', 'the same address'],
  ['--hold :80 -- job', '--hold requires --to, or {port}'],
  ['--hold :80 --to :80 -- job', '--hold and --to are the same address'],
  ['--hold :80 --listen :81 -- job {port}', 'either --listen or --hold'],
  ['--hold :80 --header A -- job {port}', '--header requires --listen'],
  ['--restart --ready-path / -- job', '--ready-path requires --listen or --hold'],
  ['--name web -- job', '--name requires --restart, --listen or --hold'],
  ['--restart --name Web -- job', '--name '],
  ['--restart --max-unavailable 0 -- job', '--max-unavailable must be'],
  ['--listen :99999 --to :81 -- job', '--listen must be'],
  ['--listen :80 --to 192.0.2.1:81 -- job', 'loopback'],
  ['--listen :80 --to :81 --exempt-path /a/* -- job', 'wildcard'],
  ['--listen :80 --to :81 --tls-cert a -- job', '--tls-key'],
  ['--listen :80 --to :81 --body-field a --hmac-header B -- job', 'either --body-field or'],
  ['--listen :80 --to :81 --body-field params[0] -- job', 'params.0'],
  ['--listen :80 --to :81 --cookie a=b -- job', '--cookie must be'],
  ['--hold :80 --to :81 --share-port -- job', '--share-port requires --listen'],
  ['--listen :80 --listen :82 --to :81 --to :80 -- job', 'the same address'],
  ['--listen :80 --listen :82 --listen :84 --to :81 --to :83 -- job', 'once for each --listen'],
  // The flag takes one word, so this has a program.
  [`--listen :80 --to /${'a'.repeat(107)} job`, 'at most 107 bytes'],
])('refuses %s', async (words, reason) => {
  expect(await transcript(['run', '--secret', 'fleet', ...words.split(' ')], {})).toMatchObject({
    exit: 2,
    stderr: expect.stringContaining(reason),
  });
});

it.each(['81', ':81', 'localhost:81', 'http://127.0.0.1:81/'])('accepts --to %s', (to) => {
  expect(readProxy({ secret: ['fleet'], listen: [':80'], to: [to] })?.ports[0]).toMatchObject({
    listen: { port: 80 },
    to: { text: '127.0.0.1:81' },
  });
});

it.each([
  [{ restart: true }, '/opt/bin/My_Worker.py', 'my-worker-py'],
  [{ restart: true }, './_', 'program'],
  [{ hold: ['127.0.0.1:8000'] }, 'gunicorn', 'port-8000'],
  [{ listen: [':80'], name: 'web' }, 'gunicorn', 'web'],
])('with %j, names the service of %s %s', (options, program, service) => {
  expect(readService({ ...options, maxUnavailable: '25%' }, program)).toEqual({
    restarts: true,
    service,
    budget: '25%',
  });
});

it('keeps the shared token file for a named program that checks no token', () => {
  expect(readSecrets({ secret: ['fleet'], hold: [':80'], name: 'web' })).toEqual([{ secret: 'fleet' }]);
});

it('picks the port only without --to', () => {
  expect(readHold({ hold: [':80'] }, ['--port={port}'])?.ports[0]).toMatchObject({
    to: undefined,
    readyPath: undefined,
  });
  expect(readHold({ hold: [':80'], to: [':81'] }, ['{port}'])?.ports[0]).toMatchObject({ to: { port: 81 } });
});

it('pairs repeated flags by position, and applies a single value to all ports', () => {
  expect(
    readProxy({ listen: [':80', ':82'], to: [':81', 'unix:/run/a.sock'], readyPath: ['/a?b'] })?.ports,
  ).toMatchObject([
    { listen: { port: 80 }, to: { port: 81 }, readyPath: '/a?b' },
    { listen: { port: 82 }, to: { path: '/run/a.sock' }, readyPath: '/a?b' },
  ]);
});

it.each([
  [{}, ['X-Node-Token']],
  [{ jwt: true }, ['Authorization']],
  [{ jwt: true, cookie: ['session'] }, []],
  [{ hmacHeader: ['X-Signature'] }, []],
  [{ header: ['A', 'B'], basicUser: ['b'], bodyField: ['params.*.0', 'user[token]'] }, ['A', 'B']],
])('with %j, reads the headers %j', (places, header) => {
  expect(readProxy({ listen: [':80'], to: [':81'], ...places })?.places).toEqual({ ...places, header });
});
