/** Hosts with the Debian package. The first runs the hub, and all share its network, so each program needs its own port. */
import { hash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { UnitMemory } from '@rollcall/restarts/internal/units';
import { prepareImage } from '../../../field/harness/image.ts';
import { exchange } from '../../harness/exchange.ts';
import { limitConcurrency } from '../../harness/limit-concurrency.ts';
import { createRecorder } from '../../harness/recorder.ts';
import { waitUntil } from '../../harness/wait-until.ts';
import { DISK } from '../compose/host.ts';
import { bootMachine, type Machine } from '../machines.ts';
import { linkReleaseFiles } from '../release-files.ts';

/** The limit of each wait. Dozens of cases share a host, and other tests share its processors. */
export const PATIENCE_MS = 420_000;

/** Each connect starts several Node processes. Dozens at once would starve the agents and fronts on two cores. */
const inConnectSlot = limitConcurrency(6);

export class Host {
  readonly name: string;
  readonly #directory = mkdtempSync(join(tmpdir(), 'rollcall-'));
  readonly #hubHost: Host;
  #machine: Machine | undefined;
  #lastPort = 8_000;

  /** Without `hubHost`, this host runs the hub. */
  constructor(name: string, hubHost?: Host) {
    this.name = name;
    this.#hubHost = hubHost ?? this;
  }

  /** Boots the host, and joins it to the hub. Call it for the hub's host first. */
  async boot(): Promise<void> {
    const hubHost = this.#hubHost;
    this.#machine = await bootMachine(await prepareImage(DISK), this.#locate('/'), hubHost.#machine);
    await linkReleaseFiles(this.#locate('/root'));
    for (const file of ['daemon.py', 'step.sh', 'kill-at-write.py'])
      this.write(`/usr/local/lib/${file}`, readFileSync(join(import.meta.dirname, file), 'utf8'));
    await this.run('dpkg -i rollcall_*.deb');
    if (hubHost === this)
      await this.run(`printf 'heartbeat: 1s\\nquiet_window: 4s\\n' >> /etc/rollcall/hub.yaml
        rollcall hub init --listen 127.0.0.1:7443 --start`);
    await hubHost.run(`rollcall host add ${this.name} --token-out ${this.name}.token`);
    this.write('/root/join-token', hubHost.read(`/root/${this.name}.token`));
    await this.run(`rollcall agent join < join-token
      printf 'scan_paths: [/srv]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent`);
  }

  /** Starts Docker with the image `app`, which is small because its containers borrow the host's /usr. */
  async startDocker(): Promise<void> {
    await this.run(`systemctl start docker
      mkdir image; ln -s usr/lib usr/lib64 image; tar -C image -c . | docker import - app`);
  }

  async stop(): Promise<void> {
    await this.#machine?.stop();
    rmSync(this.#directory, { recursive: true });
  }

  run(script: string): Promise<string> {
    return (this.#machine as Machine).run(script);
  }

  /** Runs `rollcall service connect` with these arguments as soon as a slot is free, and returns its output. */
  connect(args: string): Promise<string> {
    return inConnectSlot(() => this.run(`rollcall service connect ${args} --yes 2>&1`));
  }

  /** Reads from the hub's API. Polling with a command would need more processor time than everything else. */
  async askHub<T>(path: string): Promise<T> {
    const socket = this.#locate('/var/lib/rollcall/operator.sock');
    const answer = await exchange({ socket }, { method: 'GET', path, timeoutMs: PATIENCE_MS }, createRecorder());
    if (answer.status !== 200) throw new Error(`GET ${path}: ${answer.status} ${answer.body}`);
    return answer.json<T>();
  }

  /** Repeats the script until its output matches, and returns that output on one line. A timeout shows the last output. */
  async waitForOutput(script: string, expected: RegExp): Promise<string> {
    let output = '';
    const matches = async (): Promise<boolean> => {
      output = (await this.run(`{ ${script}; } 2>&1 || true`)).replaceAll(/\s+/g, ' ');
      return expected.test(output);
    };
    const options = { withinMs: PATIENCE_MS, everyMs: 2_000, story: () => output };
    await waitUntil(`\`${script}\` on ${this.name} prints ${expected}`, matches, options);
    return output;
  }

  /** Kills the agent with SIGKILL, and waits until the next one has reported to the hub. */
  async killAgent(): Promise<void> {
    const pid = await this.waitForOutput('systemctl show -P MainPID rollcall-agent', /^[1-9]\d*$/);
    await this.run(`kill -KILL ${pid}`);
    const show = 'systemctl is-active -q rollcall-agent && systemctl show -P MainPID rollcall-agent';
    await this.waitForOutput(show, new RegExp(`^(?!${pid}$)[1-9]\\d*$`));
    await this.waitForOutput('rollcall agent status', /heartbeats ([4-9]|\d\d+) ok/);
  }

  /** Waits until the state that the agent has last logged for a connected unit is `state`. */
  async waitForLoggedState(unit: string, state: string): Promise<void> {
    const lines = `journalctl -u rollcall-agent -o cat | grep -F '"unit":"${unit}"' | grep -F '"state":'`;
    await this.waitForOutput(`${lines} | tail -n 1`, new RegExp(`"state":"${state}"`));
  }

  /**
   * Waits until the agent has retried a tied unit of the connected `unit`, and has seen it fail again. The next retry is
   * then minutes away. No command shows this moment, so the wait reads the agent's record of the unit.
   */
  async waitForFailedRetry(unit: string, tiedUnit: string): Promise<void> {
    const path = `/var/lib/rollcall-agent/connected-${hash('sha256', unit).slice(0, 16)}.json`;
    const hasFailedAgain = (): boolean => {
      const { state, tiedStates } = JSON.parse(this.read(path)).record.memory as UnitMemory;
      return state.name === 'failed' && state.failure.count > 1 && tiedStates?.[tiedUnit] === 'failed';
    };
    const options = { withinMs: 300_000, everyMs: 1_000, story: () => this.read(path) };
    await waitUntil(`the agent has seen a retry of ${tiedUnit} fail`, hasFailedAgain, options);
  }

  takePort(): number {
    this.#hubHost.#lastPort += 1;
    return this.#hubHost.#lastPort;
  }

  /** Returns an empty text for a missing file. */
  read(path: string): string {
    return existsSync(this.#locate(path)) ? readFileSync(this.#locate(path), 'utf8') : '';
  }

  write(path: string, content: string): void {
    mkdirSync(dirname(this.#locate(path)), { recursive: true });
    writeFileSync(this.#locate(path), content);
  }

  remove(path: string): void {
    rmSync(this.#locate(path));
  }

  #locate(path: string): string {
    return join(this.#directory, this.name, path);
  }
}
