/** A host whose units an earlier release has connected boots with today's code, and finishes its rotations. `set-up.sh` says what runs on it. */
import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { releasesSince } from '../../../harness/previous-release.ts';
import { sleep } from '../../../harness/wait-until.ts';
import { canBootMachines } from '../../../package/machines.ts';
import { sampleReleases } from '../../sample-releases.ts';
import { advanceTo, askHub, type Host, type HostFacts, LIST_TURNS } from '../host.ts';
import { CODE, installToday } from '../install-today.ts';
import { bootDockerHost, phases, unitsArchiveOf } from './units.ts';

const WAIT = { timeout: 90_000, interval: 500 };
const PORTS = {
  api: 8001,
  shop: 8002,
  metrics: 8003,
  web: 8004,
  notes: 8005,
  worker: 8006,
  store: 8007,
  sender: 8008,
} as const;
type Program = keyof typeof PORTS;
const CHECKING_TOKEN = ['api', 'shop', 'metrics'] as const;
/** Under curl's own name, the hub would suspect a forgotten job behind a request with the old version. */
const CURL = 'curl -s -A check/1';
const LIST_SETUP = `cd /etc/systemd/system; cat *.service *.service.d/* /etc/rollcall/fronts/*
  stat -c "%n %U:%G %a" /srv/* /srv/store/* /srv/store/.env`;

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines).each(sampleReleases(releasesSince('0.6.0'), 0))(
  'a host with the connected units of $name',
  { timeout: 400_000 },
  ({ commit }) => {
    const cleanup = new AsyncDisposableStack();
    let host: Host;
    let facts: HostFacts;
    let setup: string;

    const current = (secret: 'token' | 'store'): Promise<string> =>
      host.run(`cat /etc/rollcall/tokens/caller-${secret}/send`);
    /** Sends the current version of the token that the program checks. */
    const get = async (program: Program, path: string): Promise<string> => {
      const token = await current(program === 'store' ? 'store' : 'token');
      return host.run(`${CURL} -fS -H 'X-Node-Token: ${token}' 127.0.0.1:${PORTS[program]}/${path}`);
    };
    const loaded = (program: Program, name: string): Promise<string> => get(program, `setting/${name}`);
    const firstOf = (file: string, name: string): Promise<string> =>
      host.run(`sed -n 's/^${name}=//p' /run/first/${file} | tr -d '"'`);
    /** Resolves to `000` if nothing answers. */
    const statusAt = (program: Program, token: string, path = ''): Promise<string> =>
      host.run(
        `${CURL} -o /dev/null -w '%{http_code}' -H 'X-Node-Token: ${token}' 127.0.0.1:${PORTS[program]}/${path} || true`,
      );
    const statusesWith = (token: string): Promise<string[]> =>
      Promise.all(CHECKING_TOKEN.map((program) => statusAt(program, token)));
    const verified = (): Promise<string[]> => Promise.all(facts.signatures.map((one) => get('web', `verify/${one}`)));
    const propertyOf = (unit: string, name: string): Promise<string> =>
      host.run(`systemctl show --value -p ${name} ${unit}`);
    const expectOnlyReplaced = async (file: string, from: string, to: string): Promise<void> => {
      const before = await host.run(`cat /run/first/${file}`);
      const after = await host.run(`cat /srv/${file}`);
      expect(after, file).toBe(before.replace(from, () => to));
      expect(to).not.toBe(from);
    };

    beforeAll(async () => {
      host = await bootDockerHost(cleanup);
      await installToday(host);
      copyFileSync(unitsArchiveOf(commit), join(host.disk, 'root/host.tar.gz'));
      await host.run(`tar -xzOf host.tar.gz run/front-users | xargs -n 1 useradd --system --user-group
        tar -xzmpf host.tar.gz --acls --xattrs -C /; rm host.tar.gz
        systemctl daemon-reload`);
      facts = JSON.parse(await host.run('cat /run/facts.json'));
      host.write(`${CODE}/shift`, String(facts.stoppedAtMs + 10_000 - Date.now()));
      host.write(`${CODE}/shifted-docker.mjs`, readFileSync(join(import.meta.dirname, 'shifted-docker.mjs')));
      await host.run(`cd ${CODE}; chmod a+r shift*; echo "import './shifted-docker.mjs';" >> shifted-clock.mjs`);
      setup = await host.run(LIST_SETUP);
    }, 900_000);

    afterEach(async ({ task }) => {
      if (task.result?.state === 'fail') console.error(await host.run('journalctl -n 60 -o cat'));
    });
    afterAll(() => cleanup.disposeAsync());

    it('starts each program behind its front, with the versions that it had', async () => {
      expect(await host.run(LIST_TURNS)).toMatch(/^queue /);
      await host.run('systemctl start rollcall-hub');
      for (const [secret, phase] of Object.entries(phases))
        expect(await askHub(host, `rotations/${secret}`)).toMatchObject({ rotation: { secret, phase } });
      // This starts each enabled unit, in the order of a boot.
      await host.run('systemctl start multi-user.target; sh start-containers.sh');

      // These servers have switched, so only their fronts can accept the first version.
      const first = await firstOf('api.env', 'NODE_TOKEN');
      await expect.poll(() => statusesWith(first), WAIT).toEqual(['200', '200', '200']);
      expect(await loaded('api', 'NODE_TOKEN')).not.toBe(first);
      expect(await loaded('shop', 'NODE_TOKEN')).toBe(await loaded('api', 'NODE_TOKEN'));
      expect(await loaded('metrics', 'NODE_HASH')).not.toBe(await firstOf('metrics.conf', 'NODE_HASH'));
      // Each server would answer this path without a token. Only the front that shares its port passes it on.
      const strangers = (): Promise<string[]> =>
        Promise.all([...CHECKING_TOKEN, 'store' as const].map((program) => statusAt(program, '', 'public')));
      await expect.poll(strangers, WAIT).toEqual(['401', '200', '401', '401']);

      await host.run('systemctl start job');
      const store = await firstOf('store/.env', 'NODE_TOKEN');
      await expect.poll(() => loaded('store', 'NODE_TOKEN'), WAIT).toBe(store);
      await expect.poll(() => loaded('sender', 'STORE_TOKEN'), WAIT).toBe(store);
      await expect.poll(verified, WAIT).toEqual(['True', 'True']);
      await expect.poll(() => get('notes', 'read'), WAIT).toBe('first second');
    });

    it('finishes each rotation and the restart turn, without a question or a failed request', async () => {
      const readRuns = (): Promise<string[]> =>
        Promise.all(['shop', 'api', 'web', 'notes'].map((unit) => propertyOf(unit, 'InvocationID')));
      const runs = await readRuns();
      await host.run('rollcall secret declare session --lifetime 1s');
      const rotating = Promise.all(
        Object.keys(phases).map(async (secret) => {
          await advanceTo(host, secret, 'done');
          // These had already switched, so only another rotation makes today's code write their files.
          if (secret !== 'token' && secret !== 'queue') return;
          await host.run(`rollcall rotation start ${secret}`);
          await advanceTo(host, secret, 'done');
        }),
      );
      // The rotations wait until the caller of the first test has used the new versions.
      do {
        // Only the front of a container holds no request during a restart.
        expect(['200', '000']).toContain(await statusAt('store', await current('store')));
        const token = await current('token');
        const [statuses, notes] = await Promise.all([statusesWith(token), get('notes', 'read'), get('web', 'sign')]);
        expect([statuses, notes]).toEqual([['200', '200', '200'], 'first second']);
      } while (!(await Promise.race([rotating, sleep(100)])));

      const hasRestarted = (await readRuns()).map((run, at) => run !== runs[at]);
      expect(hasRestarted, 'a probe proves the reload of shop').toEqual([false, true, true, true]);
      await expect.poll(() => host.run(LIST_TURNS), WAIT).toBe('');
      expect(await host.run(LIST_SETUP)).toBe(setup);
      expect(await askHub(host, 'hosts/control')).toMatchObject({ host: { incarnation: 1, flags: [] } });
    });

    it('runs the front with --on-demand only around a restart', async () => {
      expect(await host.run('journalctl -u rollcall-front-notes -o cat')).toContain('Started');
      await expect.poll(() => propertyOf('rollcall-front-notes', 'ActiveState'), WAIT).toBe('inactive');
      expect(await propertyOf('rollcall-front-web', 'ActiveState')).toBe('active');
    });

    it('gives the new token or its hash to each program, and changes nothing else in their files', async () => {
      const first = await firstOf('api.env', 'NODE_TOKEN');
      const last = await loaded('api', 'NODE_TOKEN');
      expect(await host.run('rollcall run --secret token@3 -- printenv NODE_TOKEN')).toBe(last);
      expect(await loaded('shop', 'NODE_TOKEN')).toBe(last);
      for (const file of ['api.env', 'shop.conf', 'report.cron']) await expectOnlyReplaced(file, first, last);
      const hash = await loaded('metrics', 'NODE_HASH');
      await expectOnlyReplaced('metrics.conf', await firstOf('metrics.conf', 'NODE_HASH'), hash);
      expect(await host.run('systemctl start job; cut -d " " -f 7- /srv/report.cron | sh')).toBe('west');
      expect([await statusesWith(first), await statusesWith(last)]).toEqual([
        ['401', '401', '401'],
        ['200', '200', '200'],
      ]);
    });

    it('changes the approved place of a file, and not the skipped copy', async () => {
      const first = await firstOf('worker.conf', 'ROUTING_KEY');
      const last = await loaded('worker', 'ROUTING_KEY');
      expect(await host.run('rollcall run --secret QUEUE=queue@3 -- printenv QUEUE')).toBe(last);
      expect(await loaded('worker', 'ARCHIVE_TOKEN')).toBe(first);
      await expectOnlyReplaced('worker.conf', first, last);
    });

    it('gives the new token to each Compose service', async () => {
      const first = await firstOf('store/.env', 'NODE_TOKEN');
      const last = await loaded('store', 'NODE_TOKEN');
      expect(await loaded('sender', 'STORE_TOKEN')).toBe(last);
      for (const file of ['store/.env', 'store/sender.conf']) await expectOnlyReplaced(file, first, last);
      expect([await statusAt('store', first), await statusAt('store', last)]).toEqual(['401', '200']);
    });

    it('drops the old keys, and keeps the data and the new signatures', async () => {
      expect(await verified()).toEqual(['False', 'True']);
      expect(await get('notes', 'read')).toBe('first second');
      const oldKey = await firstOf('notes.env', 'DATA_KEY');
      const key = await loaded('notes', 'DATA_KEY');
      expect(key).not.toContain(oldKey);
      await expectOnlyReplaced('notes.env', oldKey, key);
    });

    it('removes each front of the release, and leaves the servers with the new token', async () => {
      const first = await firstOf('api.env', 'NODE_TOKEN');
      const last = await loaded('api', 'NODE_TOKEN');
      for (const unit of [...CHECKING_TOKEN, 'web', 'notes', 'compose:store/web'])
        await host.run(`rollcall service remove ${unit}`);
      expect(await host.run("find /etc/systemd/system /etc/rollcall /sys/fs/bpf -name 'rollcall-front*'")).toBe('');
      expect([await statusesWith(first), await statusesWith(last)]).toEqual([
        ['401', '401', '401'],
        ['200', '200', '200'],
      ]);
      expect([await statusAt('api', '', 'public'), await statusAt('store', '', 'public')]).toEqual(['200', '200']);
      expect([await get('notes', 'read'), await verified()]).toEqual(['first second', ['False', 'True']]);
    });
  },
);
