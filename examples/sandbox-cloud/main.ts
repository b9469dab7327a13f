/**
 * The example that `npm run sandbox-cloud` runs. It starts a hub (the Rollcall server), a control plane and three hosts
 * on this machine, and places a sandbox on each host. With streams to the sandboxes open, it then rotates:
 * 1. The token that users send to the control plane. Users reopen their streams, because a stream that was opened with
 *    the old token blocks the rotation.
 * 2. The master key, from which each host's own token is derived.
 * 3. The intermediate certificate authority, which replaces every certificate.
 *
 * It fails if a stream breaks, a line is lost or a request fails. Afterwards the cloud keeps running until Ctrl-C, or,
 * with `-- --once`, the example exits.
 */
import { exec } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { Identity } from '../../integrations/typescript/identity.ts';
import { Api } from './cli/api.ts';
import { LocalCloud } from './demo/cloud.ts';
import { COUNTER, Traffic } from './demo/traffic.ts';
import { runtimes } from './host/runtimes.ts';
import type { ApiError } from './shared/http.ts';
import { CONTROL_PLANE, daemonIdentity } from './shared/identities.ts';

const HOSTS = ['host-1', 'host-2', 'host-3'];
const STATUS_EVERY_MS = 25_000;
const options = readOptions();
const dir = realpathSync(mkdtempSync(join(tmpdir(), 'sandbox-cloud-')));
const cloud = new LocalCloud(dir, options.runtime);
const { api, terminal } = cloud;
const { say, show, until } = terminal;
const traffic: Traffic[] = [];

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => terminal.interrupt());
process.stdout.on('error', () => terminal.interrupt());

try {
  say('Starting a hub, a control plane and three hosts on this machine.');
  await cloud.start(HOSTS);
  await useSandboxes();
  await rotateUnderTraffic();
  if (options.once !== true) await runUntilInterrupted();
} catch (error) {
  if (!terminal.isInterrupted) {
    say(`FAILED: ${(error as Error).message}`, `The logs are in ${dir}/logs.`);
    process.exitCode = 1;
  }
}
await cloud.stop();
if (process.exitCode === undefined) rmSync(dir, { recursive: true });

function readOptions(): { once?: boolean; runtime: string } {
  try {
    if (process.platform !== 'linux') throw new Error('The sandbox cloud needs Linux.');
    const { values } = parseArgs({
      options: { once: { type: 'boolean' }, runtime: { type: 'string', default: 'process' } },
    });
    if (!Object.hasOwn(runtimes, values.runtime)) throw new Error(`Unknown runtime ${values.runtime}.`);
    return values;
  } catch (error) {
    console.error((error as Error).message);
    console.error(`Usage: npm run sandbox-cloud -- [--once] [--runtime ${Object.keys(runtimes).join('|')}]`);
    return process.exit(2);
  }
}

async function useSandboxes(): Promise<void> {
  await sandbox('hosts');
  say('The scheduler places each sandbox on the host with the most room:');
  let id = '';
  for (const _ of HOSTS) id = await sandbox(`run -d sh -c '${COUNTER}'`);
  await sandbox('ps');
  say('Commands go through the control plane to the host, over mTLS. A fork copies the files:');
  await sandbox(`exec ${id} sh -c 'echo hello > note'`);
  const fork = await sandbox(`fork ${id}`);
  await sandbox(`exec ${fork} cat note`);
  await sandbox(`rm ${fork}`);
}

async function rotateUnderTraffic(): Promise<void> {
  say(
    'Each sandbox now gets a terminal and a log stream with numbered lines, and constant',
    'requests on new connections. No client retries after a failure.',
  );
  await openStreams();
  await checkTraffic();
  for (const rotate of [rotateToken, rotateMaster, renewCertificates]) {
    await rotate();
    await checkTraffic();
  }
  await Promise.all(traffic.map((each) => each.stop()));
  say('Done. No stream was dropped, no line was lost, and no request failed.');
}

async function openStreams(): Promise<void> {
  for (const { id } of await api.sandboxes()) traffic.push(new Traffic(api, id));
}

/** Waits until every stream has delivered new lines, and prints the totals. */
async function checkTraffic(): Promise<void> {
  const marks = traffic.map((each) => each.mark());
  await until('all streams carry new lines', async () => marks.every((hasProgress) => hasProgress()));
  const sum = (name: keyof Traffic['counts']) => traffic.reduce((total, { counts }) => total + counts[name], 0);
  show(
    `  ${2 * traffic.length} streams open, ${sum('terminal') + sum('log')} lines in order, ${sum('requests')} requests served`,
  );
}

async function rotateToken(): Promise<void> {
  say("1. Rotate the users' token.");
  const tokenFile = join(dir, 'old-token');
  copyFileSync(api.endpoint.tokenFile, tokenFile);
  await rollcall('rotation start user-token --auto');
  const hasSwitched = async () => (await terminal.phase('user-token')) === 'observe';
  await waitShowingStatus('user-token', 'users have the new token', hasSwitched);
  await checkTraffic();
  show('  The rotation waits for these streams, which still use the old token. Their users now start new sessions.');
  await Promise.all(traffic.splice(0).map((each) => each.stop()));
  await openStreams();
  await waitShowingStatus(
    'user-token',
    'the old token is unused',
    async () => !(await terminal.isBlocked('user-token')),
  );
  await retryUntilAllowed('user-token', 'rotation advance user-token --from observe --yes');
  await untilDone('user-token');
  const status = await new Api({ ...api.endpoint, tokenFile })
    .hosts()
    .catch((error: unknown) => (error as ApiError).status);
  if (status !== 401) throw new Error('the control plane did not refuse the old token');
  show('  The control plane refuses the old token.');
}

async function rotateMaster(): Promise<void> {
  say('2. Rotate the master key, from which all host tokens are derived.');
  await checkSignOn();
  await rollcall('rotation start master');
  await checkSignOn();
  await retryUntilAllowed('master', 'rotation retire --now --yes');
  await untilDone('master');
  show('  The old master key is retired.');
  await checkSignOn();
}

/**
 * Checks that a sign-on token, a JWT that lets a user sign in directly at one host, works at that host and is rejected
 * by another. Throws otherwise.
 */
async function checkSignOn(): Promise<void> {
  const [own, other] = await Promise.all((await api.sandboxes()).map(({ id }) => api.signOn(id)));
  if (own === undefined || other === undefined) throw new Error('a sandbox is missing');
  const refusal = await api
    .readLogAtHost({ ...other, token: own.token })
    .catch((error: unknown) => (error as ApiError).status);
  if (refusal !== 403) throw new Error('a host did not refuse the sign-on token for another host');
  await (await api.readLogAtHost(own)).toArray();
  show(`  A user signs in directly at ${own.hostId}, with a token that ${other.hostId} refuses.`);
}

async function renewCertificates(): Promise<void> {
  say('3. Renew all certificates. Agents do that twice a day, or at once for a new intermediate.');
  const before = await servedSerials();
  await rollcall('authority request > request.pem');
  await rollcall('authority sign request.pem --root root.ca.pem > chain.pem');
  await rollcall('authority rotate chain.pem --auto all');
  await untilDone('authority');
  if ((await servedSerials()).some((serial) => before.includes(serial)))
    throw new Error('an old certificate is in use');
  show('  The control plane and all daemons serve new certificates.');
}

/** Returns the serial numbers of the certificates that the control plane and the hosts' daemons currently serve. */
function servedSerials(): Promise<string[]> {
  const agent = new Identity(`${dir}/control/tls`).createAgent([CONTROL_PLANE, ...HOSTS.map(daemonIdentity)]);
  const serials = ['users', ...HOSTS.map((host) => `daemon-${host}`)].map(async (name) => {
    const [response] = await once(get(`${cloud.urls[name]}`, { agent }), 'response');
    return response.socket.getPeerCertificate().serialNumber;
  });
  return Promise.all(serials).finally(() => agent.destroy());
}

async function runUntilInterrupted(): Promise<void> {
  say(
    'The cloud keeps running until Ctrl-C. The default runtime runs plain processes',
    'without isolation. In another terminal, from this directory:',
    `  export PATH="${dir}/bin:$PWD/node_modules/.bin:$PATH"`,
    `  export ROLLCALL_HUB=unix:${dir}/hub/operator.sock`,
    '  sandbox run python3',
    '  sandbox --help',
    '  rollcall host show host-1',
  );
  await terminal.interrupted;
}

/** Prints and runs a `sandbox` command, prints its output, and returns that output. */
async function sandbox(line: string): Promise<string> {
  show(`$ sandbox ${line}`);
  const output = (await promisify(exec)(`bin/sandbox ${line}`, { cwd: dir })).stdout.trimEnd();
  if (output !== '') show(output.replace(/^/gm, '  '));
  return output;
}

function rollcall(line: string): Promise<string> {
  show(`$ rollcall ${line}`);
  return cloud.rollcall(line);
}

/**
 * Prints a `rollcall` command, and repeats it until it succeeds. The hub refuses to disable or retire an old version
 * while that version is in use.
 */
function retryUntilAllowed(secret: string, line: string): Promise<void> {
  show(`$ rollcall ${line}`);
  return waitShowingStatus(
    secret,
    `the hub allows ${line}`,
    async () => (await terminal.run(...line.split(' '))).exit === 0,
  );
}

function untilDone(secret: string): Promise<void> {
  return waitShowingStatus(
    secret,
    `the rotation of ${secret} is done`,
    async () => (await terminal.phase(secret)) === 'done',
  );
}

/** Waits until `isDone` returns true. Prints the rotation's status every 25 seconds, to show what is blocking it. */
function waitShowingStatus(secret: string, what: string, isDone: () => Promise<boolean>): Promise<void> {
  let shownAtMs = performance.now();
  return until(what, async () => {
    if (await isDone()) return true;
    if (performance.now() - shownAtMs < STATUS_EVERY_MS) return false;
    show(`$ rollcall rotation status ${secret}`, (await terminal.run('rotation', 'status', secret)).text.trimEnd());
    shownAtMs = performance.now();
    return false;
  });
}
