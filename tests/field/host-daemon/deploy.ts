/** Deploys the host daemon, its control plane and a cron job, as they were before Rollcall. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root } from '../../e2e/harness/child.ts';
import { outputOf } from '../../e2e/kubernetes/harness/output-of.ts';
import type { Host } from '../harness/hosts.ts';
import type { Site } from '../harness/site.ts';

export const UNIT = 'fleetd.service';
export const TOKEN_FILE = '/etc/fleet/node-token';
export const JOB_TOKEN_FILE = '/etc/billing/token';
export const JOB_LOG = '/var/log/report-guests';

const FILES = join(import.meta.dirname, 'files');

export interface Fleet {
  /** The hosts with guests. */
  readonly hypervisors: readonly Host[];
  /** It has the cron job, and no agent at first. */
  readonly billing: Host;
}

const unitOf = (flags: string): string => `[Service]
User=fleet
ExecStart=/usr/local/bin/fleetd ${flags}
ExecReload=/bin/kill -HUP $MAINPID
ProtectSystem=strict
`;

/** Resolves to the first token once every caller has had an answer. */
export async function deploy(site: Site, { hypervisors, billing }: Fleet): Promise<string> {
  const { control } = site;
  const token = randomBytes(32).toString('base64url');
  const servers = [control, ...hypervisors];
  const names = servers.map(({ name }) => `DNS:${name}`).join(',');
  await control.run(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=fleet \
    -addext subjectAltName=${names} -keyout tls.key -out tls.crt 2>&1`);
  await copyBuild(servers);
  for (const host of servers) {
    await host.run('mkdir /etc/fleet');
    for (const file of ['tls.crt', 'tls.key']) host.write(`/etc/fleet/${file}`, control.read(`/root/${file}`));
    host.write(TOKEN_FILE, `${token}\n`);
    host.write(`${TOKEN_FILE}.secondary`, '');
    const flags = host === control ? hypervisors.map(({ name }) => name).join(' ') : '-guests 2 control';
    host.write(`/etc/systemd/system/${UNIT}`, unitOf(flags));
    await host.run(`useradd --system fleet; chown -R root:fleet /etc/fleet; chmod 750 /etc/fleet; chmod 640 /etc/fleet/*
      systemctl start ${UNIT}`);
  }
  await billing.run('mkdir /etc/billing');
  billing.write(JOB_TOKEN_FILE, `${token}\n`);
  billing.write('/etc/billing/tls.crt', control.read('/root/tls.crt'));
  billing.copy(join(FILES, 'report-guests'), '/usr/local/bin/report-guests');
  billing.write('/etc/cron.d/report-guests', '* * * * * root /usr/local/bin/report-guests\n');
  await billing.run(`chmod 600 ${JOB_TOKEN_FILE}; chmod 644 /etc/cron.d/report-guests; systemctl start cron`);
  for (const host of servers)
    await site.eventually(host, "curl -ks https://localhost:7070/metrics | grep 'calls_sent_total [1-9]'");
  return token;
}

async function copyBuild(hosts: readonly Host[]): Promise<void> {
  const cwd = mkdtempSync(join(tmpdir(), 'rollcall-fleetd-'));
  try {
    const env = { HOME: cwd, GOCACHE: join(root, 'node_modules/.cache/rollcall/go'), GOPROXY: 'off', CGO_ENABLED: '0' };
    await outputOf('go', ['build', '-o', 'fleetd', join(FILES, 'fleetd.go')], { cwd, env });
    for (const host of hosts) host.copy(join(cwd, 'fleetd'), '/usr/local/bin/fleetd');
  } finally {
    rmSync(cwd, { recursive: true });
  }
}
