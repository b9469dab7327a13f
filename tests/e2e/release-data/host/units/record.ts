/**
 * Usage: node --conditions=rollcall-source tests/e2e/release-data/host/units/record.ts COMMIT
 *
 * Installs the Debian package of that commit under systemd, runs `set-up.sh`, and archives the host as after a power cut:
 * connected units, their fronts, the places of managed files and a Compose project, in the middle of rotations.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitUntil } from '../../../harness/wait-until.ts';
import { buildReleasedDeb } from '../../../package/released-deb.ts';
import { advanceTo, type HostFacts } from '../host.ts';
import { bootDockerHost, phases, unitsArchiveOf } from './units.ts';

const commit = execFileSync('git', ['rev-parse', '--verify', process.argv[2] ?? ''], { encoding: 'utf8' }).trim();
const read = (file: string): string => readFileSync(join(import.meta.dirname, file), 'utf8');
await using cleanup = new AsyncDisposableStack();
const host = await bootDockerHost(cleanup);
copyFileSync(await buildReleasedDeb(commit), join(host.disk, 'root/rollcall.deb'));
host.write('/srv/server.py', read('server.py'));
await host.run('dpkg -i rollcall.deb; rm rollcall.deb');
host.write('/root/set-up.sh', read('set-up.sh'));
await host.run('sh -e set-up.sh');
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
await host.run(`systemctl kill --signal STOP rollcall-hub rollcall-agent 'rollcall-front-*'
  cd /
  echo '${JSON.stringify(facts)}' > run/facts.json
  grep -o '^rollcall-[^:]*' etc/passwd > run/front-users
  tar -czf root/host.tar.gz --acls --xattrs --exclude '*-shm' run/first run/facts.json run/front-users srv \\
    var/lib/rollcall* etc/rollcall etc/systemd/system`);
copyFileSync(join(host.disk, 'root/host.tar.gz'), unitsArchiveOf(commit));

/** Stores a note, and returns a signature. */
function useKeys(note: string): Promise<string> {
  return host.run(`curl -fsS 127.0.0.1:8005/write/${note} >&2; curl -fsS 127.0.0.1:8004/sign`);
}
