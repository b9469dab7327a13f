/**
 * Usage: node --conditions=rollcall-source tests/e2e/release-data/host/record.ts COMMIT
 *
 * Installs the Debian package of that commit under systemd, runs `set-up.sh`, and archives the host as after a power cut:
 * units with their drop-ins, managed files, keys and logins in the middle of rotations, and a restart turn.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitUntil } from '../../harness/wait-until.ts';
import { buildReleasedDeb } from '../../package/released-deb.ts';
import { advanceTo, bootHost, type HostFacts, hostArchiveOf, phases } from './host.ts';

const commit = execFileSync('git', ['rev-parse', '--verify', process.argv[2] ?? ''], { encoding: 'utf8' }).trim();
await using cleanup = new AsyncDisposableStack();
const host = await bootHost(cleanup);
copyFileSync(await buildReleasedDeb(commit), join(host.disk, 'root/rollcall.deb'));
host.write('/srv/app.py', readFileSync(join(import.meta.dirname, 'app.py')));
await host.run('dpkg -i rollcall.deb; rm rollcall.deb');
await host.run(readFileSync(join(import.meta.dirname, 'set-up.sh'), 'utf8'));
await host.run('cp -a /srv /run/first');

const first = await useKeys('first');
for (const secret of Object.keys(phases)) await host.run(`rollcall rotation start ${secret}`);
await Promise.all(
  Object.entries({ ...phases, queue: 'accept' }).map(([secret, phase]) =>
    advanceTo(host, secret, phase, /signatures_valid/),
  ),
);
const second = await useKeys('second');
await host.run('touch /run/slow-start; rollcall rotation advance queue');
const isRestarting = async (): Promise<boolean> =>
  (await host.run('systemctl show --value -p SubState worker')) === 'start-pre';
await waitUntil('the worker restarts', isRestarting, { everyMs: 500 });

const facts: HostFacts = { stoppedAtMs: Date.now(), signatures: [first, second] };
await host.run(`systemctl kill --signal STOP rollcall-hub rollcall-agent api web notes
  cd /
  echo '${JSON.stringify(facts)}' > run/facts.json
  runuser -u postgres -- pg_dumpall > run/database.sql
  tar -czf root/host.tar.gz --acls --xattrs --exclude '*-shm' run/first run/facts.json run/database.sql srv var/lib/rollcall* \\
    etc/rollcall etc/systemd/system etc/nginx/conf.d etc/postgresql var/lib/postgresql/15/main/postgresql.auto.conf`);
copyFileSync(join(host.disk, 'root/host.tar.gz'), hostArchiveOf(commit));

/** Stores a note, and returns a signature. */
function useKeys(note: string): Promise<string> {
  return host.run(`curl -fsS 127.0.0.1:8003/write/${note} >&2; curl -fsS 127.0.0.1:8002/sign`);
}
