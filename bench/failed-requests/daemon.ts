/**
 * Failed requests from one host to a daemon on another, while their token rotates. nginx plays the daemon. Vault's
 * setups follow its pages "Process supervisor mode" and "Templates" for Vault Agent.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startFleet } from '../fleet/real-fleet.ts';
import { freePort } from '../free-port.ts';
import type { BenchResult } from '../measure.ts';
import { command } from '../scale/seed.ts';
import { EACH_SECOND, fieldOf, startVaultAgent, storeSecret } from '../vault/agent.ts';
import { startVault, type Vault } from '../vault/server.ts';
import { waitFor } from '../wait-for.ts';
import { inWorkspace, type Workspace } from '../workspace.ts';
import { rotateToEnd } from './rotate.ts';
import { type Contender, countFailures, HUB_SETTINGS, toResults } from './traffic.ts';

const PER_SECOND = 100;
const TIMEOUT_MS = 10_000;
/** Three polls, so that both agents have seen one step before the next. */
const STEP_MS = 3_000;

type Hosts = Omit<Contender, 'call'>;

export async function benchDaemon(): Promise<BenchResult[]> {
  const measure = (start: (workspace: Workspace, port: number) => Promise<Hosts>) =>
    inWorkspace(async (workspace) => {
      const port = await freePort();
      let count = 0;
      // A proxy may repeat a GET that has failed, but not a POST.
      const call = (token: string) => send(count++ % 2 === 0 ? 'GET' : 'POST', port, token);
      return countFailures({ ...(await start(workspace, port)), call }, PER_SECOND);
    });
  return [
    ...toResults('daemon.rollcall', await measure(startRun), 0),
    ...toResults('daemon.vault_supervisor', await measure(startSupervisor)),
    ...toResults('daemon.vault_two_tokens', await measure(startWithTwoTokens)),
  ];
}

async function startRun(workspace: Workspace, port: number): Promise<Hosts> {
  const fleet = await startFleet(workspace, HUB_SETTINGS);
  workspace.write('searched/notes', 'none');
  for (const host of ['caller', 'web']) await fleet.startAgent(host, { send_only: true });
  const backend = await freePort();
  const flags = [
    `--config=${workspace.dir}/web.yaml`,
    '--secret=api',
    `--listen=127.0.0.1:${port}`,
    `--to=127.0.0.1:${backend}`,
  ];
  stopGently(
    workspace,
    workspace.start([process.execPath, command, 'run', ...flags, '--', ...unchangedDaemon(workspace, backend)]),
  );
  return { read: () => fleet.read('caller', 'send'), rotate: () => rotateToEnd(fleet, 'api') };
}

/** Vault Agent restarts the same daemon, with the signal that lets nginx finish its requests. */
async function startSupervisor(workspace: Workspace, port: number): Promise<Hosts> {
  const vault = await startVault(workspace);
  const store = await storeSecret(vault, { token: 'old' });
  const agent = await startVaultAgent(workspace, vault, 'web', {
    ...EACH_SECOND,
    env_template: { NODE_TOKEN: { contents: fieldOf('token'), error_on_missing_key: true } },
    exec: {
      command: unchangedDaemon(workspace, port),
      restart_on_secret_changes: 'always',
      restart_stop_signal: 'SIGQUIT',
    },
  });
  stopGently(workspace, agent);
  return { read: await startVaultCaller(workspace, vault), rotate: () => store({ token: 'new' }) };
}

/** Vault's best case needs more of the daemon: it accepts two tokens, and reloads them without closing its port. */
async function startWithTwoTokens(workspace: Workspace, port: number): Promise<Hosts> {
  const vault = await startVault(workspace);
  const store = await storeSecret(vault, { token: 'old', accepted: 'old' });
  const destination = join(workspace.dir, 'live.conf');
  const contents = configOf(port, `!~ "^(${fieldOf('accepted')})$"`);
  const reload = workspace.write(
    'reload.sh',
    `cd ${workspace.dir}; [ ! -s nginx.pid ] || kill -HUP "$(cat nginx.pid)"`,
  );
  const template = [{ contents, destination, exec: [{ command: ['sh', reload] }] }];
  await startVaultAgent(workspace, vault, 'web', { ...EACH_SECOND, template });
  await waitFor('Vault Agent renders the configuration', () => existsSync(destination));
  stopGently(workspace, workspace.start(nginxIn(workspace)));
  const rotate = async (): Promise<void> => {
    for (const token of ['old', 'new']) {
      await store({ token, accepted: 'old|new' });
      await sleep(STEP_MS);
    }
    await store({ token: 'new', accepted: 'new' });
  };
  return { read: await startVaultCaller(workspace, vault), rotate };
}

async function startVaultCaller(workspace: Workspace, vault: Vault): Promise<() => string> {
  const destination = join(workspace.dir, 'token');
  // The agents of two real hosts do not poll in step.
  await sleep(1_000 * Math.random());
  await startVaultAgent(workspace, vault, 'caller', {
    ...EACH_SECOND,
    template: [{ contents: fieldOf('token'), destination }],
  });
  return () => readFileSync(destination, 'utf8');
}

/** The command of a daemon that takes one token from its environment when it starts. */
function unchangedDaemon(workspace: Workspace, port: number): string[] {
  const config = configOf(port, '!= "%s"');
  const script = `printf '${config}' "$NODE_TOKEN" > ${workspace.dir}/live.conf; exec ${nginxIn(workspace).join(' ')}`;
  return ['sh', workspace.write('daemon.sh', script)];
}

function nginxIn({ dir }: Workspace): string[] {
  return ['nginx', '-p', dir, '-e', 'errors', '-c', 'live.conf'];
}

function configOf(port: number, isWrong: string): string {
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path temp;`);
  const site = `listen 127.0.0.1:${port}; if ($http_x_node_token ${isWrong}) { return 401; } return 200 ok;`;
  return `daemon off; pid nginx.pid; events {} http { access_log off; ${temporary.join(' ')} server { ${site} } }`;
}

/** SIGKILL would leave the children of this process running. */
function stopGently({ atEnd }: Workspace, child: ChildProcess): void {
  atEnd(() => child.kill() && once(child, 'exit'));
}

function send(method: 'GET' | 'POST', port: number, token: string): Promise<void> {
  const headers = { 'X-Node-Token': token, 'User-Agent': 'bench/1' };
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  return new Promise((resolve, reject) => {
    const fail = (cause: number | string | undefined): void => reject(new Error(`${method} ${cause}`));
    request({ host: '127.0.0.1', port, method, headers, agent: false, signal })
      .on('response', (response) => (response.resume().statusCode === 200 ? resolve() : fail(response.statusCode)))
      .on('error', ({ code }: NodeJS.ErrnoException) => fail(signal.aborted ? 'timeout' : code))
      .end(method === 'POST' ? '{}' : undefined);
  });
}
