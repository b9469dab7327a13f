/** The units of `units.sh`, and commands that fail and must undo themselves. */
import type { Host } from '../harness/hosts.ts';
import type { Row, Site } from '../harness/site.ts';
import { file, readToken } from './deploy.ts';

const WRAPPED = ['quoted@one', 'quoted@two', 'literal'];
/** It stays as it is, and shares its file with wrapped units. */
const PLAIN = 'quoted@three';
/** Only the wrapper has this flag, so Rollcall must rewrite the unit's command. */
const WITH_WRAPPER = '--drain-timeout 30s';

export const holds = (measure: string, isMet: boolean): Row => ({ measure, result: isMet ? 'yes' : 'no', isMet });

/** Resolves to the arguments that they got from systemd alone. */
export async function connectOthers(site: Site, host: Host): Promise<string> {
  host.copy(file('note-arguments'), '/usr/local/bin/note-arguments');
  host.copy(file('units.sh'), '/root/units.sh');
  await host.run('sh -e units.sh');
  const before = await readArguments(site, host);
  for (const unit of WRAPPED) {
    // Rollcall leaves a copy that is named like a key to the operator, and keeps that choice for later commands.
    const place = unit === WRAPPED[0] ? '--place KEY' : '';
    await host.run(`rollcall service connect ${unit} ${WITH_WRAPPER} ${place} --start-timeout 3s --yes`);
  }
  await host.run(`rollcall service connect ${PLAIN} --start-timeout 3s --yes`);
  await host.run(`rollcall service connect job ${WITH_WRAPPER} --yes`);
  const isWrapped = async (unit: string): Promise<boolean> =>
    (await host.run(`systemctl show -P ExecStart ${unit}`)).includes('rollcall run');
  const found = await Promise.all([PLAIN, ...WRAPPED, 'job'].map(isWrapped));
  site.report(holds('Only units with a flag of the wrapper have one', found.lastIndexOf(false) === 0));
  return before;
}

export async function removeOthers(site: Site, host: Host): Promise<void> {
  for (const unit of [...WRAPPED, PLAIN]) await host.run(`rollcall service remove ${unit}`);
  const list = await host.run('rollcall service list');
  site.report(holds('A shared file stays managed for its last unit', list.includes('/etc/default/shared')));
  await host.run('rollcall service remove job');
}

/** With a word in place of the current token. */
export async function readArguments({ eventually }: Site, host: Host): Promise<string> {
  const read = 'cd /tmp; cat one.json two.json three.json literal.json job.json';
  await eventually(host, `systemctl start job; ${read}`);
  return (await host.run(read)).replaceAll(readToken(host), 'CURRENT');
}

export function listSetup(host: Host): Promise<string> {
  return host.run(`find /etc/systemd/system /etc/rollcall /sys/fs/bpf \\
      -path '*/tokens/*' -o -path '*.d/*rollcall*' -o -path '*/agent.d/*' -o -name 'rollcall-front-*'
    getent passwd | grep 'Rollcall front' || true`);
}

export async function connectBroken({ report }: Site, host: Host): Promise<void> {
  const fail = async (flags: string): Promise<string> => {
    const output = await host.run(`! rollcall service connect node-daemon /etc/node.env --listen :8080 ${flags} 2>&1`);
    await host.run('. /etc/node.env; curl -fsS -H "X-Node-Token: $NODE_TOKEN" localhost:8080');
    return output;
  };
  const ofFront = await fail('--header X-Other --yes');
  report(holds('A front with the wrong header is undone', ofFront.includes('front_failed')));
  // Only a wrapper reads that folder from within the unit.
  await host.run(`echo InaccessiblePaths=/etc/rollcall >> /etc/systemd/system/node-daemon.service
    systemctl daemon-reload`);
  const ofWrapper = await fail('--to 127.0.0.1:8081 --yes');
  report(holds('A unit that does not come up runs as before', ofWrapper.includes('unit_change_undone')));
}
