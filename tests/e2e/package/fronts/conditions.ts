/** Changes to a host that affect its fronts, and the repairs that `rollcall doctor` prints for them. */
import { type Host, PORTS, type Server } from './host.ts';

/** Makes the next start of a server fail as at a boot in which its front cannot start. Removing /run/front-fails ends that. */
export async function bootWithFailingFront(host: Host, name: Server): Promise<void> {
  const front = `rollcall-front-${name}`;
  await host.run(`mkdir -p /run/systemd/system/${front}.service.d; touch /run/front-fails
    printf '[Service]\\nExecStartPre=test ! -e /run/front-fails\\n' > /run/systemd/system/${front}.service.d/fail.conf
    systemctl daemon-reload; systemctl stop ${name} ${front}; rm -r /sys/fs/bpf/${front}
    ! systemctl start ${name} ${front}`);
}

/** Drops what arrives on loopback for the server's port and matches, in a table with the server's name. */
export async function dropOnLoopback(host: Host, name: Server, match: string): Promise<void> {
  await host.run(`nft 'add table inet ${name}; add chain inet ${name} in { type filter hook input priority 0; }
    add rule inet ${name} in iifname lo tcp dport ${PORTS[name]} ${match} drop'`);
}

/** Gives the unit a drop-in with these settings, and makes systemd load it. */
export async function addSettings(host: Host, name: Server, ...settings: string[]): Promise<void> {
  const directory = `/etc/systemd/system/${name}.service.d`;
  await host.run(`mkdir -p ${directory}; printf '%s\\n' '[Service]' '${settings.join("' '")}' > ${directory}/later.conf
    systemctl daemon-reload`);
}

/** Runs the remedy of the first finding with this code, as printed. Rejects if there is none. */
export async function followDoctor(host: Host, code: string): Promise<void> {
  const report = await host.run('rollcall doctor --json || true');
  const { findings } = JSON.parse(report) as { findings: { code: string; remedy: string }[] };
  const finding = findings.find((one) => one.code === code);
  if (finding === undefined) throw new Error(`doctor has not found ${code}: ${report}`);
  await host.run(finding.remedy);
}
