/**
 * What each way to connect a unit costs between two restarts. Five units run the same nginx under systemd, and one of
 * them is not connected. `connected.ts` starts this in an empty network namespace.
 */
import { randomBytes } from 'node:crypto';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { root } from '../../tests/e2e/harness/child.ts';
import type { Host } from '../../tests/field/harness/hosts.ts';
import { catchInterrupts } from '../../tests/field/harness/launch.ts';
import { untilDone } from '../../tests/field/harness/rotations.ts';
import { type Site, startSite } from '../../tests/field/harness/site.ts';
import { startProcess, usableCores } from '../heartbeat/process.ts';
import type { HttpLoadAnswers } from '../http-load.ts';
import { atLeast, atMost, type BenchResult, figure, median } from '../measure.ts';

const PORTS = { direct: 8000, plain: 8001, demand: 8002, held: 8003, checking: 8004 } as const;
type Unit = keyof typeof PORTS;
type Rates = Partial<Record<Unit, number>>;

const FLAGS = {
  plain: '',
  demand: `--hold 127.0.0.1:${PORTS.demand} --on-demand`,
  held: `--hold 127.0.0.1:${PORTS.held}`,
  checking: `--listen 127.0.0.1:${PORTS.checking}`,
} as const;
/** Many short rounds, because the target is closer to 1 than the noise of one round. */
const ROUNDS = 400;
const ROUND_MS = 40;
/** A count instead of a time, because V8 optimizes by the number of calls. */
const WARM_UP_REQUESTS = 60_000;
/** V8 returns the memory of a busy period only after a while. */
const REST_MS = 60_000;

if (Object.keys(networkInterfaces()).length > 0) throw new Error('Run `npm run bench -- connected`.');
process.stdout.write(JSON.stringify(await measure(process.argv.slice(2))));

async function measure([image = '', deb = '', dir = '']: readonly string[]): Promise<BenchResult[]> {
  await using cleanup = new AsyncDisposableStack();
  const say = (text: string): void => console.error(`connected: ${Math.round(performance.now() / 1_000)} s: ${text}`);
  const plan = { hosts: [], image, deb, dir, logs: join(root, 'reports/bench/connected') };
  const site = await startSite({ ...plan, say, report: () => undefined, signal: catchInterrupts() }, cleanup);
  const { control } = site;
  await connectUnits(site);
  say('connected the units, and rotated the secret of one');
  await sleep(REST_MS);
  const idle = { held: await privateMb(control, 'held'), checking: await privateMb(control, 'checking') };
  if (idle.held === 0 || idle.checking === 0) throw new Error('The benchmark has not found the lasting fronts.');
  const rounds = await loadUnits(control);
  say('sent the load');
  await sleep(REST_MS);
  const ofDirect = (unit: Unit): number => median(rounds.map((rates) => (rates[unit] ?? 0) / (rates.direct ?? 0)));
  return [
    atMost('connected.plain_private', await privateMb(control, 'plain'), 'MB', 0),
    atMost('connected.on_demand_private', await privateMb(control, 'demand'), 'MB', 0),
    figure('connected.held_private', idle.held, 'MB'),
    figure('connected.held_private_after_load', await privateMb(control, 'held'), 'MB'),
    atMost('connected.checking_private', idle.checking, 'MB', 28),
    atMost('connected.checking_private_after_load', await privateMb(control, 'checking'), 'MB', 49),
    figure('connected.direct_rate', median(rounds.map(({ direct = 0 }) => direct)), 'requests/s'),
    atLeast('connected.on_demand_of_direct', ofDirect('demand'), 'of the direct rate', 0.97),
    atLeast('connected.held_of_direct', ofDirect('held'), 'of the direct rate', 0.7),
  ];
}

/** The front on demand has held a rotation before anything is measured. */
async function connectUnits(site: Site): Promise<void> {
  const { control } = site;
  for (const unit of Object.keys(PORTS) as Unit[]) await startServer(control, unit);
  await control.run("printf 'scan_paths: [/etc]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent");
  for (const [unit, flags] of Object.entries(FLAGS)) {
    await control.run(`rollcall secret import ${unit} --file /run/${unit}.token --format keep; rm /run/${unit}.token`);
    await site.eventually(control, `rollcall agent status | grep -w ${unit}`);
    await control.run(`rollcall service connect ${unit} /etc/${unit}.conf ${flags} --start-timeout 5s --yes`);
  }
  const before = readToken(control, 'demand');
  await control.run(`rollcall secret policy demand --unattended
    rollcall rotation accept demand no_service --for all --reason 'No caller runs during the rotation'
    rollcall rotation start demand --auto all`);
  await untilDone(site, 'demand', 1);
  if (readToken(control, 'demand') === before) throw new Error('The rotation has not changed the token.');
}

async function startServer(host: Host, unit: Unit): Promise<void> {
  const token = randomBytes(24).toString('hex');
  const [core] = usableCores();
  host.write(
    `/etc/${unit}.conf`,
    `daemon off; master_process off; pid /run/${unit}.pid; events {}
http {
  access_log off; keepalive_requests 1000000000; keepalive_timeout 1h;
  server { listen 127.0.0.1:${PORTS[unit]}; if ($http_x_node_token != "${token}") { return 401; } return 200 ok; }
}\n`,
  );
  host.write(
    `/etc/systemd/system/${unit}.service`,
    `[Service]\nExecStart=/usr/sbin/nginx -c /etc/${unit}.conf\nCPUAffinity=${core ?? ''}\n`,
  );
  await host.run(`cut -sd '"' -f 2 /etc/${unit}.conf > /run/${unit}.token; systemctl start ${unit}`);
}

function readToken(host: Host, unit: Unit): string {
  return host.read(`/etc/${unit}.conf`).split('"')[1] ?? '';
}

/** Returns the requests per second of each round. The checking front only gets the load after which its memory counts. */
async function loadUnits(host: Host): Promise<Rates[]> {
  const load = startProcess<HttpLoadAnswers>('../http-load.ts', [], usableCores()[1]);
  try {
    for (const name of ['checking', 'held', 'demand', 'direct'] as const) {
      const headers = [`X-Node-Token: ${readToken(host, name)}`, 'User-Agent: bench/1'];
      await load.ask('open', { name, port: PORTS[name], path: '/', headers, end: '\r\n\r\nok' });
      for (let sent = 0; sent < WARM_UP_REQUESTS; ) sent += (await load.ask('run', { name, ms: 500 })).count;
    }
    const rounds: Rates[] = [];
    // Each of the two compared servers follows the other, and the lasting front, equally often.
    for (let round = 0; round < ROUNDS; round += 1) {
      const rates: Rates = {};
      const pair = round % 2 === 0 ? (['direct', 'demand'] as const) : (['demand', 'direct'] as const);
      for (const name of [...pair, 'held'] as const) {
        const { count, ms } = await load.ask('run', { name, ms: ROUND_MS });
        rates[name] = (count / ms) * 1_000;
      }
      rounds.push(rates);
    }
    return rounds;
  } finally {
    await load.end();
  }
}

/** Of every process in the unit or in its front, apart from nginx. It leaves out the pages that the agent shares. */
async function privateMb(host: Host, unit: Unit): Promise<number> {
  const text = await host.run(`for file in $(grep -lsE '/(rollcall-front-)?${unit}\\.service$' /proc/[0-9]*/cgroup); do
    grep -qx nginx \${file%/*}/comm || cat \${file%/*}/smaps_rollup; done`);
  const lines = [...text.matchAll(/^Private_\w+:\s+(\d+)/gm)];
  return lines.reduce((sum, [, kibibytes]) => sum + (Number(kibibytes) * 1_024) / 1e6, 0);
}
