import { expect, it } from 'vitest';
import { transcript } from '../../fixtures/transcript.fixture.ts';

const CONFIG = `issuers:
  - {secret: db, postgres: "postgresql://keeper@db.invalid/shop", password_file: /absent, owner: app, logins: [app, app_a]}
  - {secret: mail, command: [/opt/mail]}`;

const run = (secret: string) =>
  transcript(['agent', 'issuer-setup', secret, '--config', '/agent.yaml'], {
    files: { '/agent.yaml': { text: CONFIG } },
  });

it('prints the script without hub, agent, database or password', async () => {
  const { exit, stdout, stderr } = await run('db');
  expect([exit, stderr]).toEqual([0, '']);
  expect(stdout).toContain('CREATE ROLE "keeper" LOGIN CREATEROLE;\n\\endif\n');
});

it.each([
  ['other', 'has no issuer for other'],
  ['mail', 'has no setup script'],
])('prints no script for %s', async (secret, cause) => {
  expect(await run(secret)).toMatchObject({ exit: 2, stdout: '', stderr: expect.stringContaining(cause) });
});
