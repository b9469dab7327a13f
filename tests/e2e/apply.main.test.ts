/** Follows the guide to fleet files with a real hub and agent. */
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readBlocks } from './harness/documents.ts';
import { useFleet } from './harness/use-fleet.ts';

const fleet = useFleet({ hubFlags: ['--heartbeat', '1s'] });
const page = readFileSync(join(import.meta.dirname, '../../docs/guides/keep-the-setup-in-git.md'), 'utf8');
const documented = readBlocks(page).flatMap(({ steps }) => steps.map(({ command }) => command));
const PASSWORD = 'the-password-of-the-database';
const PATIENTLY = { withinMs: 120_000, everyMs: 300 };

const pathOf = (name: string): string => join(fleet().dir, name);

async function rollcall(exit: number, line: string): Promise<string> {
  const words = line.split(' ').map((word) => word.replace(/[\w-]+\.(?:yaml|env|token)\b/, pathOf));
  const { code, stdout, stderr } = await fleet().rollcall(...words);
  expect(code, stdout + stderr).toBe(exit);
  expect(stdout + stderr).not.toMatch(new RegExp(`${PASSWORD}|\\brc[a-z]_`));
  return stdout + stderr;
}

it('sets up a hub, finds drift, and names what a removal cuts off', { timeout: 400_000 }, async () => {
  fleet().write('fleet.yaml', /```yaml\n(.*?)```/s.exec(page)?.[1] ?? '');
  fleet().write('app.env', `DATABASE_URL=postgres://app_a:${PASSWORD}@127.0.0.1/app\n`);
  expect(await rollcall(3, 'apply -f fleet.yaml')).toMatch(/fleet\.yaml:21:\s+secrets\.app-db/);
  expect(await rollcall(2, `apply -f fleet.yaml --import app-db=${PASSWORD}`)).toContain('app-db=FILE#VARIABLE');
  const commands = documented.slice(0, -2);
  const printed: string[] = [];
  for (const command of commands) printed.push(await rollcall(0, command.replace('rollcall ', '')));
  for (const hinted of commands.slice(1, 4)) expect(printed[0]).toContain(hinted.split(' --token-out')[0]);
  expect(printed.at(-1)).toBe('No changes.\n');

  const config = fleet().write('agent.yaml', `token_files:\n  - {name: app, secret: api, path: ${pathOf('out')}}\n`);
  fleet().startAgent('web-1', '--join', pathOf('web.token'), '--host', 'web-1', '--config', config);
  const hasToken = () => existsSync(pathOf('out/send')) && readFileSync(pathOf('out/send'), 'utf8').trim() !== '';
  const isReported = async () => {
    const { dependents = [] } = await fleet().ask<{ dependents?: unknown[] }>('GET', '/v1/secrets/api');
    return hasToken() && dependents.length > 0;
  };
  await fleet().waitUntil('the hub knows the token file', isReported, PATIENTLY);

  const exported = await rollcall(0, 'export');
  fleet().write('reverted.yaml', exported.replace('unattended: true', ''));
  expect(await rollcall(3, 'apply -f reverted.yaml --dry-run')).toMatch(/unattended: true.*No changes without/s);
  fleet().write('team.yaml', 'version: 1\nsecrets: {}');
  await rollcall(0, 'apply -f team.yaml --dry-run');
  const teams = pathOf('teams');
  mkdirSync(join(teams, 'old'), { recursive: true });
  expect(await rollcall(2, `apply -f ${teams}`)).toContain('contains no fleet file');
  fleet().write('teams/all.yml', exported);
  fleet().write('teams/fleet.schema.json', '{"title": "no fleet file"}');
  expect(await rollcall(0, `apply -f ${teams} --dry-run --prune`)).toMatch(/No changes.*old is a directory/s);
  fleet().write('teams/mail.json', '{"version": 1, "secrets": {"mail": {"generate": true, "used_by": ["all"]}}}');
  expect(await rollcall(3, `apply -f ${teams} --dry-run --prune`)).toContain('mail');
  fleet().write('next.yaml', exported.replace('- pool:web', '- db-1').replace(/ {2}ci:\n.*\n/, ''));
  expect(await rollcall(3, 'apply -f next.yaml --dry-run')).toMatch(/kept without --prune.*pool:web.*1 change to/s);
  expect(await rollcall(2, 'apply -f next.yaml --prune')).toMatch(/These lose access:\s+api: .*app on web-1.*--yes/s);
  expect(await rollcall(0, 'apply -f next.yaml --prune --yes')).toContain('Made 3 changes.');
  await fleet().waitUntil('the host has dropped the token', async () => !hasToken(), PATIENTLY);
});

it('imports a whole environment file, and takes the open decisions later', { timeout: 200_000 }, async () => {
  fleet().write('hosts.yaml', 'version: 1\nhosts: [db-1]\npools: {web: {hosts: web-*}}');
  await rollcall(0, 'apply -f hosts.yaml');
  const lines = [
    `DATABASE_URL=postgres://shop:${PASSWORD}-1@127.0.0.1/shop`,
    `BROKER_URL=amqp://shop:${PASSWORD}-2@127.0.0.1/`,
    `SECRET_KEY=${PASSWORD}-Qm7xW2pLr9`,
    'MAIL_TOKEN=Kd8Hn3Vb6Yc1',
  ];
  fleet().write('shop.env', lines.join('\n'));
  const [propose = '', apply = ''] = documented.slice(-2).map((line) => line.replaceAll(/^rollcall | >.*/g, ''));
  const [proposal = ''] = (await rollcall(0, propose)).split('# end');
  fleet().write('shop.yaml', proposal);
  expect(await rollcall(2, 'apply -f shop.yaml')).toContain('--env-file');
  expect(await rollcall(3, apply)).toMatch(/shop-mail-token.*--weak/s);
  expect(await rollcall(0, `${apply} --weak`)).toContain('shop-database.policy.every: 30d');
  await rollcall(0, 'apply -f shop.yaml --dry-run');
  expect(await rollcall(1, 'secret policy shop-broker --every 30d')).toContain('not_supported');

  const decided = proposal
    .replace('[BROKER_URL]', '$&\n    issuer: db-1')
    .replace('  use: fixed', '  use: signs\n    lifetime: 14d\n    list: OLD_KEYS=comma\n    policy: {every: 90d}')
    .replace('  use: fixed', '  use: sent\n    expires: never');
  fleet().write('shop.yaml', decided);
  for (const [, hint = ''] of (await rollcall(2, apply)).matchAll(/`rollcall (secret declare.*?)`/g))
    await rollcall(0, hint);
  expect(await rollcall(0, 'apply -f shop.yaml')).toContain('shop-secret-key.policy.every: 90d');
});
