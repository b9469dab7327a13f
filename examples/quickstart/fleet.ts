/** The fleet of the quick start on this machine: a control plane, three hosts, and two forgotten jobs. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from './free-port.ts';
import type { Terminal } from './terminal.ts';

const machines = ['control', 'web-1', 'web-2', 'web-3'];
const NIGHTLY_EVERY_MS = 1_000;
const OK = 'answer 200\n';

export interface Fleet {
  readonly oldToken: string;
  readonly hubAddress: string;
  startHub(): Promise<void>;
  startAgents(): Promise<void>;
  /** Starts each machine's daemon with `rollcall run`, and the nightly job, which runs each second here. */
  startPrograms(): Promise<void>;
  /** Runs a command as if it were typed on that machine. */
  typeOn(machine: string, words: readonly string[]): Promise<void>;
  /** Runs the nightly job once more, and returns whether the control plane has accepted it. */
  runNightlyJob(): Promise<boolean>;
  /** Sends the token to every service and returns the HTTP statuses. */
  ask(token: string, userAgent: string): Promise<readonly number[]>;
  /** Counts the requests that the services sent with their current token. */
  countRequests(): { readonly accepted: number; readonly refused: number };
}

export async function createFleet(dir: string, terminal: Terminal): Promise<Fleet> {
  const oldToken = randomBytes(24).toString('hex');
  writeFileSync(join(dir, 'node.env'), `NODE_TOKEN=${oldToken}\n`, { mode: 0o600 });
  const hubAddress = `127.0.0.1:${await freePort()}`;
  const ports = new Map<string, number>();
  for (const machine of machines) ports.set(machine, await freePort());
  const urls = [...ports.values()].map((port) => `http://127.0.0.1:${port}`);

  const nightlyFile = join(dir, 'web-3/etc/nightly.env');
  const quarterlyFile = join(dir, 'web-3/etc/quarterly.sh');
  const nightlyJob = [`--env-file=${nightlyFile}`, join(import.meta.dirname, 'nightly-report.mjs'), `${urls[0]}/nodes`];
  const runNightlyJob = (): Promise<boolean> =>
    new Promise((resolve) => execFile(process.execPath, nightlyJob, { env: {} }, (error) => resolve(error === null)));
  const ask = async (url: string, token: string, userAgent: string): Promise<number> => {
    const response = await fetch(`${url}/nodes`, { headers: { 'X-Node-Token': token, 'User-Agent': userAgent } });
    await response.text();
    return response.status;
  };
  const readAnswers = (machine: string): string[] =>
    readFileSync(join(dir, `logs/daemon-${machine}.log`), 'utf8').match(/^answer \w+\n/gm) ?? [];
  /** How many answers each daemon had logged before all of its peers were up. */
  let early: readonly number[] = [];
  const countRequests: Fleet['countRequests'] = () => {
    const answers = machines.flatMap((machine, at) => readAnswers(machine).slice(early[at]));
    const accepted = answers.filter((line) => line === OK).length;
    return { accepted, refused: answers.length - accepted };
  };
  const runOn = (machine: string): string[] => ['run', '--secret', 'fleet-token', '--config', `${machine}/state.yaml`];

  return {
    oldToken,
    hubAddress,
    countRequests,
    runNightlyJob,
    typeOn: (machine, words) => terminal.typeQuietly(words, { ROLLCALL_STATE: join(dir, machine, 'state') }),
    ask: (token, userAgent) => Promise.all(urls.map((url) => ask(url, token, userAgent))),

    async startHub() {
      // Shorter than the defaults, so that the example ends within a minute.
      const start = ['hub', 'start', '--dir', 'hub', '--heartbeat', '300ms', '--quiet-window', '4s'];
      terminal.show(`$ rollcall ${start.join(' ')} &`);
      terminal.startRollcall('hub', ...start, '--metrics', '127.0.0.1:0', '--dashboard', '127.0.0.1:0');
      await terminal.untilHubAnswers();
    },

    async startAgents() {
      terminal.show('$ rollcall agent start --config agent.yaml --join join-token &  # each machine');
      for (const machine of machines) {
        mkdirSync(join(dir, machine, 'etc'), { recursive: true });
        writeFileSync(join(dir, machine, 'etc/node.env'), 'NODE_ENV=production\n');
        if (machine === 'web-3') {
          writeFileSync(nightlyFile, `NODE_TOKEN=${oldToken}\n`);
          writeFileSync(quarterlyFile, `curl -H "X-Node-Token: ${oldToken}" https://control/nodes\n`);
        }
        writeFileSync(
          join(dir, machine, 'state.yaml'),
          `host: ${machine}\nstate: ${dir}/${machine}/state\nscan_paths: [${dir}/${machine}/etc]\n`,
        );
        terminal.startRollcall(
          `agent-${machine}`,
          'agent',
          'start',
          '--config',
          `${machine}/state.yaml`,
          '--join',
          'join-token',
        );
      }
      for (const machine of machines) {
        const hasToken = async (): Promise<boolean> =>
          (await terminal.run('agent', 'status', '--state', `${machine}/state`)).stdout.includes('fleet-token');
        await terminal.until(`${machine} has the token`, hasToken);
      }
    },

    async startPrograms() {
      terminal.show(
        '$ rollcall run --secret fleet-token --name api --listen :PORT --to :INNER_PORT \\',
        '    -- node daemon.mjs &  # each machine; with systemd: service connect',
      );
      for (const [machine, port] of ports) {
        const inner = String(await freePort());
        const peers = [...ports.values()].filter((other) => other !== port).map(String);
        const flags = ['--name', 'api', '--listen', `127.0.0.1:${port}`, '--to', `:${inner}`];
        const daemon = [process.execPath, join(import.meta.dirname, 'daemon.mjs'), machine, inner, ...peers];
        terminal.startRollcall(`daemon-${machine}`, ...runOn(machine), ...flags, '--', ...daemon);
      }
      for (const url of urls)
        await terminal.until(`${url} answers`, async () => (await ask(url, '', 'check/1').catch(() => 0)) === 401);
      await terminal.until('the daemons call each other', async () =>
        machines.every((machine) => readAnswers(machine).slice(-6).join('') === OK.repeat(6)),
      );
      early = machines.map((machine) => readAnswers(machine).length);
      setInterval(() => void runNightlyJob(), NIGHTLY_EVERY_MS).unref();
    },
  };
}
