import { expect, it } from 'vitest';
import { readHold, readProxy, readSecrets, readService } from '../../run/read-options.ts';
import { transcript } from '../../transcript.fixture.ts';

it.each([
  ['./job', 'the program is missing'],
  ['--secret fleet=TOKEN -- job', 'VARIABLE=NAME'],
  ['--secret master -- job', 'master key'],
  ['--grant app -- job', '--grant starts no program'],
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
  ['--listen :80 --to :81 --header A --basic-user b -- job', 'only one of'],
])('refuses %s', async (words, reason) => {
  expect(await transcript(['run', '--secret', 'fleet', ...words.split(' ')], {})).toMatchObject({
    exit: 2,
    stderr: expect.stringContaining(reason),
  });
});

it.each(['81', ':81', 'localhost:81', 'http://127.0.0.1:81/'])('takes --to %s', (to) => {
  expect(readProxy({ secret: ['fleet'], listen: ':80', to })).toMatchObject({
    listen: { port: 80 },
    to: { text: '127.0.0.1:81' },
  });
});

it.each([
  [{ restart: true }, '/opt/bin/My_Worker.py', 'my-worker-py'],
  [{ restart: true }, './_', 'program'],
  [{ hold: '127.0.0.1:8000' }, 'gunicorn', 'port-8000'],
  [{ listen: ':80', name: 'web' }, 'gunicorn', 'web'],
])('with %j, names the service of %s %s', (options, program, service) => {
  expect(readService({ ...options, maxUnavailable: '25%' }, program)).toEqual({
    restarts: true,
    service,
    budget: '25%',
  });
});

it('keeps the shared token file for a named program that checks no token', () => {
  expect(readSecrets({ secret: ['fleet'], hold: ':80', name: 'web' })).toEqual([{ secret: 'fleet' }]);
});

it('picks the port only without --to', () => {
  expect(readHold({ hold: ':80' }, ['--port={port}'])).toMatchObject({ to: undefined, readyPath: undefined });
  expect(readHold({ hold: ':80', to: ':81' }, ['{port}'])).toMatchObject({ to: { port: 81 } });
});
