/** The wrapper runs on the first core, and its backend on the second. */
import { once } from 'node:events';
import { type RealFleet, startFleet } from '../fleet/real-fleet.ts';
import { freePort } from '../free-port.ts';
import { usableCores } from '../heartbeat/process.ts';
import { command } from '../scale/seed.ts';
import type { Workspace } from '../workspace.ts';

export interface Listener {
  readonly port: number;
  readonly pid: number;
}

export async function startHost(workspace: Workspace): Promise<RealFleet> {
  const settings = { heartbeatMs: 200, quietWindowMs: 2_000 };
  const fleet = await startFleet(workspace, settings);
  workspace.write('searched/notes', 'none');
  await fleet.startAgent('web');
  return fleet;
}

export function onCore(index: number, words: readonly string[]): readonly string[] {
  const core = usableCores()[index];
  return core === undefined ? words : ['taskset', '-c', String(core), ...words];
}

export async function startWrapper(
  { dir, start, atEnd }: Workspace,
  mode: '--listen' | '--hold',
  backend: number,
  daemon: string[],
): Promise<Listener> {
  const port = await freePort();
  const flags = ['--config', `${dir}/web.yaml`, '--secret', 'api'];
  const ports = [mode, `127.0.0.1:${port}`, '--to', `:${backend}`];
  const wrapper = start(onCore(0, [process.execPath, command, 'run', ...flags, ...ports, '--', ...onCore(1, daemon)]));
  // SIGKILL would leave the backend running.
  atEnd(() => wrapper.kill() && once(wrapper, 'exit'));
  return { port, pid: wrapper.pid ?? 0 };
}

export function configureNginx({ write }: Workspace, name: string, http: string): string {
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
    .map((kind) => `${kind}_temp_path temp;`)
    .join(' ');
  return write(
    `${name}.conf`,
    `daemon off; master_process off; pid ${name}.pid; events {} http { access_log off; keepalive_requests 1000000000; ${temporary} ${http} }`,
  );
}

/** The command of an nginx that, like a daemon, takes one token from its environment when it starts. */
export function backendAt(workspace: Workspace, port: number): string[] {
  const { dir } = workspace;
  const site = `server { listen 127.0.0.1:${port}; if ($http_x_node_token != "TOKEN") { return 401; } location / { return 200 ok; } location = /large { root ${dir}; } }`;
  const template = configureNginx(workspace, 'backend', site);
  const script = `sed "s/TOKEN/$NODE_TOKEN/" ${template} > ${dir}/live.conf; exec nginx -p ${dir} -e errors -c live.conf`;
  return ['sh', '-c', script];
}

/** A POST, which neither `fetch` nor the proxy repeats. `fetch` keeps its connections alive. */
export async function isServed(port: number, token: string): Promise<boolean> {
  const headers = { 'X-Node-Token': token, 'User-Agent': 'bench/1' };
  return (await (await fetch(`http://127.0.0.1:${port}/`, { method: 'POST', body: '{}', headers })).text()) === 'ok';
}
