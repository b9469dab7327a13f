/** The shop's units with dynamic credentials, as on Vault's page "Run Vault Agent in process supervisor mode". */
import { readFileSync, realpathSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { findTool } from '../../tests/e2e/harness/tool.ts';
import { services, untilReady } from '../../tests/field/django/deploy.ts';
import type { Host } from '../../tests/field/harness/hosts.ts';
import type { Site } from '../../tests/field/harness/site.ts';
import { configureAgent } from '../vault/agent.ts';
import { dynamicRole, issueLogins } from '../vault/database.ts';
import { startVault, type Vault } from '../vault/server.ts';
import { inWorkspace } from '../workspace.ts';

/** An agent restarts its program after about 70% of the lease. All hosts must have started by then. */
const LEASE = '75s';
/** Vault's agents do not take turns, so hosts that start together would also restart together. */
const STAGGER_MS = 10_000;
const RESTART = `systemctl daemon-reload; systemctl restart ${services.map(({ name }) => name).join(' ')}`;

/** Calls `use` once each program runs on its first lease. Afterwards, the shop runs without Vault again. */
export function underVaultAgents<T>(site: Site, use: () => Promise<T>): Promise<T> {
  const { control, hosts } = site;
  const runAsSuperuser = (statement: string): Promise<string> => {
    control.write('/root/statement', statement);
    return control.run('cd /; runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1 < /root/statement');
  };
  const urlOf = (login: string): string => `postgresql://${login}@${control.address}:5432/shop`;
  return inWorkspace(async (workspace) => {
    const vault = await startVault(workspace, control.address);
    const template = await issueLogins(vault, { runAsSuperuser, urlOf }, dynamicRole(LEASE));
    for (const host of hosts) await supervise(host, vault, template);
    await restartUnits(site, STAGGER_MS);
    const result = await use();
    for (const host of hosts) await host.run('rm -r /etc/systemd/system/*.d/vault.conf /etc/vault /usr/bin/vault');
    await restartUnits(site, 0);
    // This also drops the users that Vault has created.
    await vault.call('DELETE', 'sys/mounts/database');
    return result;
  });
}

async function restartUnits(site: Site, staggerMs: number): Promise<void> {
  const sinceMs = Date.now();
  await Promise.all(site.hosts.map((host, at) => sleep(at * staggerMs).then(() => host.run(RESTART))));
  await untilReady(site, sinceMs);
}

async function supervise(host: Host, vault: Vault, contents: string): Promise<void> {
  const write = (name: string, text: string): string => {
    host.write(`/etc/vault/${name}`, text);
    return `/etc/vault/${name}`;
  };
  host.copy(realpathSync(findTool('vault') ?? 'vault'), '/usr/bin/vault');
  await host.run('mkdir /etc/vault');
  const caFile = write('ca.pem', readFileSync(vault.caFile, 'utf8'));
  for (const { name } of services) {
    const unit = `/etc/systemd/system/${name}.service`;
    const command = /^ExecStart=(.*)/m.exec(host.read(unit))?.[1]?.split(' ');
    const config = await configureAgent(write, { ...vault, caFile }, name, {
      env_template: { DATABASE_URL: { contents, error_on_missing_key: true } },
      // After SIGTERM, gunicorn finishes its requests, and Celery its jobs.
      exec: { command, restart_on_secret_changes: 'always', restart_stop_signal: 'SIGTERM' },
    });
    await host.run(`mkdir ${unit}.d`);
    host.write(
      `${unit}.d/vault.conf`,
      `[Service]
Type=exec
Environment=VAULT_ADDR=${vault.url} AWS_EC2_METADATA_DISABLED=true
ExecStart=
ExecStart=/usr/bin/vault agent -config=${config}
`,
    );
  }
  await host.run('chown -R www-data /etc/vault');
}
