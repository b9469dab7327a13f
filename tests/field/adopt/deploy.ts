/** A fleet that has never heard of Rollcall: a daemon on each host, nginx in front, and a cron job. */
import { join } from 'node:path';
import type { Host } from '../harness/hosts.ts';
import type { Site } from '../harness/site.ts';

export const envFileOf = (token: string): string => `# Of node-daemon\nNODE_TOKEN=${token}\nREGION=west\n`;

export const readToken = (host: Host): string => /NODE_TOKEN=(.*)/.exec(host.read('/etc/node.env'))?.[1] ?? '';

export const file = (name: string): string => join(import.meta.dirname, 'files', name);

export async function deploy({ control, hosts, eventually }: Site, withCron: Host, token: string): Promise<void> {
  for (const host of [control, ...hosts]) {
    host.copy(file('node-daemon'), '/usr/local/bin/node-daemon');
    host.copy(file('node-daemon.service'), '/etc/systemd/system/node-daemon.service');
    host.write('/etc/node.env', envFileOf(token));
    await host.run(`chmod 755 /usr/local/bin/node-daemon; chgrp www-data /etc/node.env; chmod 640 /etc/node.env
      systemctl start node-daemon`);
    await eventually(host, 'curl -s localhost:8080');
  }
  control.copy(file('nginx.conf'), '/etc/nginx/conf.d/nodes.conf');
  await control.run('systemctl start nginx');
  const job = `curl -s -A report -w '\\%{http_code}\\n' -H "X-Node-Token: $NODE_TOKEN" control:8000 >> /root/reports`;
  withCron.write('/etc/cron.d/report', `NODE_TOKEN=${token}\n* * * * * root ${job}\n`);
  await withCron.run('touch reports; systemctl start cron');
}
