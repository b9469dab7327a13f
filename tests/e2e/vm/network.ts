/** A network namespace without a route out. The guest is 192.0.2.1 and 2001:db8::1, and the addresses outside it end in 2. */
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { check } from '../package/machines.ts';

/** `cat` keeps the namespace, and exits when the test closes its input or dies. */
const SET_UP = `ip link set lo up; ip tuntap add tap0 mode tap; ip link set tap0 up
  ip address add 192.0.2.2/24 dev tap0; ip address add 2001:db8::2/64 dev tap0 nodad
  echo ready; exec cat`;

export class Network {
  readonly #holder: ChildProcess;
  readonly #children: ChildProcess[] = [];

  private constructor(holder: ChildProcess) {
    this.#holder = holder;
  }

  static async create(): Promise<Network> {
    const holder = spawn('unshare', ['--net', 'sh', '-ec', SET_UP], { stdio: ['pipe', 'pipe', 'inherit'] });
    await once(holder.stdout, 'readable');
    if (holder.stdout.read() === null) throw new Error('The network namespace could not be set up.');
    return new Network(holder);
  }

  /** Runs a command in the namespace. Resolves with its output, and rejects if it fails. */
  run(command: readonly string[]): Promise<string> {
    return check('nsenter', [this.#option, ...command]);
  }

  /** Starts a program in the namespace. The kernel kills it if the test dies. */
  start(command: readonly string[], options: SpawnOptions = {}): ChildProcess {
    const args = [this.#option, 'setpriv', '--pdeathsig', 'KILL', ...command];
    const child = spawn('nsenter', args, { stdio: ['ignore', 'ignore', 'inherit'], ...options });
    this.#children.push(child);
    return child;
  }

  /** Kills the programs that `start` has started, and removes the namespace. */
  async remove(): Promise<void> {
    await Promise.all([...this.#children, this.#holder].map(kill));
  }

  get #option(): string {
    return `--net=/proc/${this.#holder.pid}/ns/net`;
  }
}

export function hasExited(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}

/** Sends SIGKILL, and resolves when the process has exited. */
export async function kill(child: ChildProcess): Promise<void> {
  if (hasExited(child)) return;
  child.kill('SIGKILL');
  await once(child, 'exit');
}
