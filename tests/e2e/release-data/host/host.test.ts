/** A host of an earlier release boots with today's code, and finishes its rotations. `set-up.sh` says what runs on it. */
import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { releasesSince } from '../../harness/previous-release.ts';
import { sleep } from '../../harness/wait-until.ts';
import { canBootMachines } from '../../package/machines.ts';
import { advanceTo, askHub, bootHost, type Host, type HostFacts, hostArchiveOf, LIST_TURNS, phases } from './host.ts';
import { CODE, installToday } from './install-today.ts';

const WAIT = { timeout: 90_000, interval: 500 };
const LIST_SETUP = 'cat /etc/systemd/system/*.service.d/*; stat -c "%n %U:%G %a" /srv/*';

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines).each(releasesSince('0.5.0').slice(0, 1))(
  'a host of $name',
  { timeout: 400_000 },
  ({ commit }) => {
    const cleanup = new AsyncDisposableStack();
    let host: Host;
    let facts: HostFacts;
    let setup: string;

    const get = (port: number, path: string): Promise<string> => host.run(`curl -fsS 127.0.0.1:${port}/${path}`);
    const firstOf = (file: string, name: string): Promise<string> => host.run(`. /run/first/${file}; echo "$${name}"`);
    /** Under curl's own name, the hub would suspect a forgotten job behind the request with the old version. */
    const statusWith = (token: string): Promise<string> =>
      host.run(`curl -sS -A check/1 -o /dev/null -w '%{http_code}' -H 'X-Node-Token: ${token}' 127.0.0.1:8001`);
    const verified = (): Promise<string[]> => Promise.all(facts.signatures.map((one) => get(8002, `verify/${one}`)));
    const usersIn = (dir: string): Promise<string> =>
      host.run(`for file in shop backup blog; do
        (set -a; . ${dir}/$file.env; psql -XAtw -h 127.0.0.1 -c 'select session_user' $DATABASE_URL || echo refused)
      done | xargs`);
    const expectOnlyReplaced = (file: string, from: string, to: string, encoding: BufferEncoding = 'utf8'): void => {
      const read = (dir: string): string => readFileSync(`/proc/${host.pid}/root${dir}/${file}`, encoding);
      expect(read('/srv'), file).toBe(read('/run/first').replaceAll(from, to));
      expect(to).not.toBe(from);
    };

    beforeAll(async () => {
      host = await bootHost(cleanup);
      await installToday(host);
      copyFileSync(hostArchiveOf(commit), join(host.disk, 'root/host.tar.gz'));
      await host.run(`tar -xzmpf host.tar.gz --acls --xattrs -C /; rm host.tar.gz; cd /
        systemctl daemon-reload; systemctl start postgresql@15-main
        runuser -u postgres -- psql -Xq < /run/database.sql`);
      facts = JSON.parse(await host.run('cat /run/facts.json'));
      host.write(`${CODE}/shift`, String(facts.stoppedAtMs + 10_000 - Date.now()));
      setup = await host.run(LIST_SETUP);
    }, 900_000);

    afterEach(async ({ task }) => {
      if (task.result?.state === 'fail') console.error(await host.run('journalctl -n 60 -o cat'));
    });
    afterAll(() => cleanup.disposeAsync());

    it('starts each program with the versions that it had', async () => {
      expect(await host.run(LIST_TURNS)).toMatch(/^queue /);
      await host.run('systemctl start rollcall-hub');
      for (const [secret, phase] of Object.entries(phases))
        expect(await askHub(host, `rotations/${secret}`)).toMatchObject({ rotation: { secret, phase } });
      await host.run('systemctl start rollcall-agent api web notes mail worker nginx');
      await expect.poll(() => get(8000, 'variable/REGION'), WAIT).toBe('west');
      expect(await statusWith(await firstOf('api.env', 'NODE_TOKEN'))).toBe('200');
      expect(await statusWith(await get(8000, 'variable/NODE_TOKEN'))).toBe('200');
      await host.run('systemctl start job');
      await expect.poll(verified, WAIT).toEqual(['True', 'True']);
      await expect.poll(() => get(8003, 'read'), WAIT).toBe('first second');
      await expect.poll(() => get(8004, 'variable/MAIL_KEY'), WAIT).toBe(await firstOf('mail.env', 'MAIL_KEY'));
      expect([await usersIn('/run/first'), await usersIn('/srv')]).toEqual(['shop shop blog', 'shop shop blog_a']);
    });

    it('finishes each rotation and the restart turn, without a question', async () => {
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
      // The rotations wait until the callers of the first test have used the new versions.
      do {
        expect([await get(8000, 'variable/REGION'), await get(8003, 'read')]).toEqual(['west', 'first second']);
        expect(await usersIn('/srv')).not.toContain('refused');
      } while (!(await Promise.race([rotating, sleep(1_000)])));
      await expect.poll(() => host.run(LIST_TURNS), WAIT).toBe('');
      expect(await host.run(LIST_SETUP)).toBe(setup);
      expect(await askHub(host, 'hosts/control')).toMatchObject({ host: { incarnation: 1, flags: [] } });
    });

    it('gives the new tokens to each program, and changes nothing else in their files', async () => {
      const first = await firstOf('api.env', 'NODE_TOKEN');
      const last = await get(8000, 'variable/NODE_TOKEN');
      for (const file of ['api.env', 'report.cron', 'gateway.conf']) expectOnlyReplaced(file, first, last);
      expectOnlyReplaced('client.json', first, last, 'utf16le');
      expect(await host.run('systemctl start job; cut -d " " -f 7- /srv/report.cron | sh')).toBe('west');
      expect([await statusWith(first), await statusWith(last)]).toEqual(['401', '200']);
      const queue = await get(8005, 'variable/QUEUE_TOKEN');
      expectOnlyReplaced('worker.env', await firstOf('worker.env', 'QUEUE_TOKEN'), queue);
      expect(await host.run('rollcall run --secret queue@3 -- printenv QUEUE_TOKEN')).toBe(queue);
    });

    it('drops the old keys, and keeps the data, the new signatures and the fixed key', async () => {
      expect(await verified()).toEqual(['False', 'True']);
      expect(await get(8003, 'read')).toBe('first second');
      const oldKey = await firstOf('notes.env', 'DATA_KEY');
      const key = await get(8003, 'variable/DATA_KEY');
      expect(key).not.toContain(oldKey);
      expectOnlyReplaced('notes.env', oldKey, key);
      expect(await get(8003, 'variable/PEPPER')).toBe(await firstOf('notes.env', 'PEPPER'));
      const mailKey = await get(8004, 'variable/MAIL_KEY');
      expect(mailKey).not.toBe(await firstOf('mail.env', 'MAIL_KEY'));
      expect(await get(8004, 'variable/MAIL_PREVIOUS_KEYS')).toBe(mailKey);
    });

    it('returns the logins to their first users, with new passwords', async () => {
      expect([await usersIn('/srv'), await usersIn('/run/first')]).toEqual([
        'shop shop blog',
        'refused refused refused',
      ]);
      const password = await host.run('. /srv/backup.env; echo "$PGPASSWORD"');
      for (const file of ['shop.env', 'backup.env']) expectOnlyReplaced(file, 's3cret', password);
    });

    it('removes a drop-in of the release', async () => {
      await host.run('rollcall service remove notes');
      expect(await host.run('systemctl cat notes')).not.toContain('rollcall');
      expect(await get(8003, 'read')).toBe('first second');
    });
  },
);
