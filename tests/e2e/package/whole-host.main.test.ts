/** `secret scan` and `service connect` without a name, under a real systemd. The operator runs only what they print. */
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readFirstSteps } from '../harness/first-steps.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, bootstrapDebian, canBootMachines } from './machines.ts';
import { requirePhase } from './poll-rotation.ts';
import { linkReleaseFiles } from './release-files.ts';

const [API, MAIL] = ['api', 'mail'].map((secret) => hash('sha256', secret).slice(0, 40)) as [string, string];
const unitOf = (words: string): string =>
  `[Service]\nEnvironmentFile=/etc/${words.split(' ')[0]}.env\nExecStart=/usr/bin/python3 /srv/reader.py ${words}\n`;
const FILES = {
  '/etc/nginx/conf.d/api.conf': `server {
    listen 61003;
    location / { return 200 public; }
    location /status { if ($http_authorization != "Bearer ${API}") { return 401; } return 200 private; }
  }\n`,
  '/etc/worker.env': `TOKEN=${API}\nMAIL_KEY=${MAIL}\n`,
  '/etc/worker.env.bak': `TOKEN=${API}\n`,
  '/etc/site.env': `TOKEN=${MAIL}\n`,
  '/etc/systemd/system/worker.service': unitOf('worker'),
  '/etc/systemd/system/site.service': unitOf('site - 8001'),
  '/srv/reader.py': readFileSync(join(import.meta.dirname, 'reader.py')),
};
const CONNECT = `${readFirstSteps().step('service connect')} --start-timeout 3s`;

// Skipped without root, mmdebstrap and systemd-nspawn.
it.skipIf(!canBootMachines)('connects all programs of a host with one command', { timeout: 900_000 }, async (test) => {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
  const machine = await bootMachine(await bootstrapDebian('bookworm'), join(dir, 'web'));
  test.onTestFinished(() => machine.stop().then(() => rmSync(dir, { recursive: true })), 300_000);
  const eventually = (script: string): Promise<string> =>
    waitUntil(script, () => machine.run(script), { refusals: ['exited with'], withinMs: 300_000, everyMs: 2_000 });
  const json = async (line: string): Promise<unknown> => JSON.parse(await machine.run(`${line} --json || true`));
  const status = (token: string): Promise<string> =>
    machine.run(`curl -so /dev/null -w '%{http_code}' -H 'Authorization: Bearer ${token}' 127.0.0.1:61003/status`);

  await linkReleaseFiles(join(dir, 'web/root'));
  for (const [path, text] of Object.entries(FILES)) machine.write(path, text);
  await machine.run(`apt-get install -y ./rollcall_*.deb; mkdir /srv/notes; rm /etc/nginx/sites-enabled/default
    printf 'heartbeat: 1s\\nquiet_window: 4s\\n' >> /etc/rollcall/hub.yaml
    rollcall hub init --listen 127.0.0.1:7443 --start
    rollcall host add web --token-out join-token; rollcall agent join < join-token
    printf 'scan_paths: [/etc]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent nginx worker site`);
  expect(await json(`${CONNECT} --dry-run`)).toMatchObject({ error: { code: 'scan_incomplete' } });
  await machine.run(`
    rollcall secret import api --env-file /etc/worker.env --variable TOKEN --format keep
    rollcall secret import mail --env-file /etc/worker.env --variable MAIL_KEY --format keep`);
  await eventually('rollcall agent status | grep -w mail');

  const scan = await machine.run('! rollcall secret scan');
  expect(scan).toMatch(/^nginx.service +api +web\nsite.service +mail +web\nworker.service +api, mail +web$/m);
  expect(scan).toContain('Run as root on web:\n  rollcall service connect\n');

  const before = await machine.run('ls -R /etc/rollcall /etc/systemd/system');
  const front = ['--listen', ':61003', '--header', 'Authorization', '--share-port', '--ready-path', '/status'];
  expect(await json(`${CONNECT} --dry-run`)).toMatchObject({
    changed: true,
    programs: [
      { fix: { args: ['nginx.service', '/etc/nginx/conf.d/api.conf', ...front] } },
      { program: 'worker.service', secrets: ['api', 'mail'] },
      { program: 'site.service', error: { code: 'unit_check_unclear' } },
    ],
    unread: ['/etc/worker.env.bak'],
  });
  expect(await machine.run('ls -R /etc/rollcall /etc/systemd/system')).toBe(before);

  // The site only sends its token.
  const typed = await machine.run(`{ until grep -qs 'press Enter' typed; do sleep 1; done; echo
    until grep -qs 'y/N' typed; do sleep 1; done; echo y; } | timeout 400 script -qefc '${CONNECT}' typed`);
  expect(typed.match(/\[y\/N\]/g)).toHaveLength(1);
  expect(typed.match(/Connected \w+/g)).toEqual(['Connected nginx', 'Connected site', 'Connected worker']);
  expect(await json(`${CONNECT} --dry-run`)).toMatchObject({ changed: false, programs: [] });
  // With a name, it finds the check too.
  await machine.run(`rollcall service remove nginx --yes
    { until grep -qs 'y/N' named; do sleep 1; done; echo y; } |
      timeout 400 script -qefc '${CONNECT} nginx /etc/nginx/conf.d/api.conf' named`);
  expect(await json(`${CONNECT} --yes nginx ${front.join(' ')}`)).toMatchObject({ changed: false });
  expect(await json(`${CONNECT} --yes`)).toMatchObject({ error: { code: 'usage' } });
  expect(await json(`${CONNECT} --yes site worker`)).toMatchObject({ changed: false, programs: [{}, {}] });
  expect(await json(`${CONNECT} --yes site worker --hold :8001`)).toMatchObject({ error: { code: 'usage' } });

  expect(await json('rollcall secret scan api >&2 || true; rollcall rotation plan api')).toMatchObject({
    isSelfReported: true,
    copies: [{ place: '/etc/worker.env.bak' }],
    fixes: [{ command: 'secret scan', args: ['api'] }],
  });
  // The shell and the command have the token, and are no findings.
  await machine.run(`rm /etc/worker.env.bak; echo 'rollcall secret scan; exit' |
      script -qec 'set -a; . /etc/worker.env; exec bash' /dev/null
    rollcall rotation accept mail no_service --for all --reason 'The programs only send it' --yes
    rollcall secret policy api --unattended --yes; rollcall rotation start api mail --auto all`);
  for (const secret of ['api', 'mail']) await eventually(requirePhase(secret, 'done'));
  const [api = '', mail] = (await machine.run('tail -qn 1 /srv/notes/worker /srv/notes/site')).split('\n');
  expect([await status(api), await status(API), await machine.run('curl -s 127.0.0.1:61003')]).toEqual([
    '200',
    '401',
    'public',
  ]);
  expect(mail).not.toBe(MAIL);
  const later = await machine.run('rollcall secret scan');
  expect([scan, later].map((text) => text.includes('rollcall rotation start'))).toEqual([true, false]);
  expect(await machine.run('cat /etc/worker.env')).toBe(`TOKEN=${api}\nMAIL_KEY=${mail}`);
});
