/** Three daemons of ours with `KillMode=process`, whose children stand for virtual machines. */
import type { Host } from '../harness/hosts.ts';
import { checks, type Port, type Program, sends } from './program.ts';
import { HTTP_PORT } from './recorder.ts';

function hostDaemon(name: string, address: string, uses: Program['uses']): Program {
  const setup = `(umask 077; echo "NODE_TOKEN=$VALUE" > /etc/${name}.env)
cat > /etc/systemd/system/${name}.service << END
[Service]
EnvironmentFile=/etc/${name}.env
Environment=CONTROL_PLANE=http://$RECORDER:${HTTP_PORT}/${name}
ExecStart=/usr/local/bin/host-daemon ${name} ${address}
KillMode=process
[Install]
WantedBy=multi-user.target
END`;
  return { name, unit: `${name}.service`, setup, uses };
}

/** It checks its token, and has its address in an argument, so the scan prints `--listen`. */
function hostApi(name: string, address: string, port: Omit<Port, 'flag'>): Program {
  const ask = `curl -sS -m 20 -w '%{http_code}' -H "X-Node-Token: $VALUE" ${address}`;
  return { ...hostDaemon(name, address, checks(ask, /^200$/, /401$/)), port: { flag: `--listen ${address}`, ...port } };
}

/** systemd restarts the first two, and a wrapper the third. */
export const hostDaemons: readonly Program[] = [
  hostDaemon('host-daemon', '', sends('true')),
  hostApi('host-api', '127.0.0.1:8050', { calls: 'http http://127.0.0.1:8050/ $TOKEN_FILE X-Node-Token' }),
  hostApi('host-wrapped', '127.0.0.1:8051', { more: '--to 127.0.0.1:8052' }),
];

/** Each start of the daemon adds a guest. */
export async function countGuests(web: Host, { name }: Program): Promise<{ started: number; running: number }> {
  const started = await web.run(`wc -l < /run/${name}.guests`);
  const running = await web.run(`ps -o stat= -p "$(paste -sd, /run/${name}.guests)" | grep -vc Z || true`);
  return { started: Number(started), running: Number(running) };
}
