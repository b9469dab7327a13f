import { copyFileSync, cpSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { mainFile, root } from '../../harness/child.ts';
import type { Host } from './host.ts';

export const CODE = '/usr/lib/rollcall';
/** The clock must continue where the release stopped, and the real executable ignores `NODE_OPTIONS`. */
const LAUNCHER = `#!/bin/sh
export CLOCK_SHIFT=${CODE}/shift NODE_OPTIONS='--import ${CODE}/shifted-clock.mjs'
# The real executable recognizes a front by the name in its unit's ExecStart, which a script does not receive.
case $1 in /etc/rollcall/fronts/*) exec ${CODE}/node -- ${CODE}/front-main.js "$@" ;; esac
exec ${CODE}/node -- ${CODE}/main.js "$@"
`;

/** Installs today's code with the units and the installation script of the Debian package. The file `shift` in `CODE` moves its clock. */
export async function installToday(host: Host): Promise<void> {
  const code = join(host.disk, CODE);
  cpSync(dirname(mainFile), code, { recursive: true });
  copyFileSync(process.execPath, join(code, 'node'));
  copyFileSync(join(root, 'tests/e2e/harness/shifted-clock.mjs'), join(code, 'shifted-clock.mjs'));
  cpSync(join(root, 'deploy'), join(code, 'deploy'), { recursive: true });
  host.write('/usr/bin/rollcall', LAUNCHER);
  await host.run(`chmod -R a+rX ${CODE}; chmod 755 /usr/bin/rollcall; cd ${CODE}/deploy
    cp systemd/*.service /usr/lib/systemd/system; cp systemd/tmpfiles.conf /usr/lib/tmpfiles.d/rollcall.conf
    for name in hub agent; do install -D $name.example.yaml /usr/share/rollcall/$name.yaml; done
    sh debian/postinst configure`);
}
