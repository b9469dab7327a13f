/**
 * Controls one instance of `daemon.py`, the test program of the restart tests. A test steers it by creating flag files:
 * a fault makes it misbehave, and a closed gate makes it wait at a certain point. The program records what it does,
 * such as starting and stopping, as lines in an events file.
 */
import { hash } from 'node:crypto';
import { waitUntil } from '../../harness/wait-until.ts';
import { type Host, PATIENCE_MS } from './host.ts';
import type { Secret } from './secret.ts';

/** Whether a process uses the token from before the rotation (`old`) or any other token (`new`). */
export type Age = 'old' | 'new';

/**
 * A way for the program to misbehave. With `fails-to-start`, systemd's start job fails. With `crashes-at-start`, the
 * job succeeds, and the program exits just afterwards.
 */
export type Fault =
  | 'fails-to-start'
  | 'crashes-at-start'
  | 'crashes-before-listening'
  | 'crashes-after-2s'
  | 'crashes-after-8s'
  | 'never-listens'
  | 'rejects-all'
  | 'saves-at-stop'
  | 'has-random-port'
  | `fails-${Step}`;

/**
 * A command that `step.sh` runs for the program. It does not know the token, so its faults and gates cannot be limited
 * to an age. `reload` comes before the reload signal, and `reloaded` after it.
 */
type Step = 'drain' | 'reload' | 'reloaded';

/**
 * A point at which the program waits while the gate is closed. Between `start` and `listen`, the program tells systemd
 * that it has started.
 */
export type Gate = Step | 'start' | 'listen' | 'request' | 'stop';

export class Program {
  readonly host: Host;
  readonly secret: Secret;
  /** The name of its unit or Compose project. */
  readonly name: string;
  readonly port: number;
  /** The file with the line `TOKEN=`. */
  readonly file: string;
  /** The directory of its events, faults and gates. */
  readonly directory: string;
  #oldToken = '';

  constructor(host: Host, secret: Secret) {
    const { name } = secret;
    this.host = host;
    this.secret = secret;
    this.name = name;
    this.port = host.takePort();
    this.file = `/srv/${name}/token.env`;
    this.directory = `/var/lib/programs/${name}`;
    this.reset(secret.first);
  }

  get oldToken(): string {
    return this.#oldToken;
  }

  /** Clears the recorded events, and treats this token as the old one from now on. */
  reset(oldToken: string): void {
    this.#oldToken = oldToken;
    this.host.write(`${this.directory}/old`, hash('sha256', oldToken).slice(0, 12));
    this.host.write(`${this.directory}/events`, '');
  }

  /** Returns the command line that starts the program. Without `tokenFile`, the program reads the variable TOKEN. */
  formatCommand(tokenFile = ''): string {
    return `/usr/bin/python3 -BS /usr/local/lib/daemon.py ${this.directory} ${this.port} ${tokenFile}`.trim();
  }

  /** Returns the command line that runs this step. */
  formatStep(step: Step): string {
    return `/bin/sh /usr/local/lib/step.sh ${this.directory} ${step}`;
  }

  /** Injects the fault into the processes of that age, or into all. Returns the function that removes the fault. */
  inject(fault: Fault, age?: Age): () => void {
    return this.#createFlag(fault, age);
  }

  /** Closes the gate for the processes of that age, or for all. Returns the function that opens it. */
  close(gate: Gate, age?: Age): () => void {
    return this.#createFlag(`gate-${gate}`, age);
  }

  /** Returns lines such as `drain`, `stop old` and `start new`, in the order in which they happened. */
  listEvents(): string[] {
    return this.host.read(`${this.directory}/events`).split('\n').slice(0, -1);
  }

  /** Returns the age of each process that has started. */
  listStarts(): string[] {
    return this.listEvents().flatMap((event) => /^start (\w+)$/.exec(event)?.[1] ?? []);
  }

  async waitForEvent(event: string): Promise<void> {
    const options = { withinMs: PATIENCE_MS, story: () => this.listEvents().join(', ') };
    await waitUntil(`${this.name} records "${event}"`, () => this.listEvents().includes(event), options);
  }

  /** Returns the token that the running program uses, or an empty string if it does not answer. */
  ask(): Promise<string> {
    return this.host.run(`${this.#formatQuestion()} || true`);
  }

  /** Sends one request without a retry, and resolves to its status. That is `000` if the connection fails. */
  request(path: string, token?: string): Promise<string> {
    return this.host.run(this.#formatRequest(path, token));
  }

  /**
   * Starts sending requests one after another. Returns a function that stops them, and resolves to the distinct
   * statuses that they received.
   */
  callRepeatedly(): () => Promise<string[]> {
    const stop = this.#createFlag('is-called', undefined);
    const statuses = this.host.run(`for n in $(seq 3000); do
        ${this.#formatRequest('/has')}; test -e ${this.directory}/is-called || break; sleep 0.2
      done | sort -u`);
    return async () => {
      stop();
      return (await statuses).split('\n');
    };
  }

  /** Waits until the program answers with a token of that age, and returns the token. */
  waitUntilServing(age: Age): Promise<string> {
    const token = age === 'old' ? this.#oldToken : `(?!${this.#oldToken})[0-9a-f]{40}`;
    return this.host.waitForOutput(this.#formatQuestion(), new RegExp(`^${token}$`));
  }

  /**
   * Runs `act`, and kills the agent as soon as the agent has replaced the program's file. Resolves to the states of
   * `units` at that moment.
   */
  async killAgentAtWrite(act: () => Promise<void>, ...units: readonly string[]): Promise<string> {
    const inode = await this.host.run(`stat -c %i ${this.file}`);
    const killer = `python3 /usr/local/lib/kill-at-write.py ${this.file} ${inode} ${units.join(' ')}`;
    const [states] = await Promise.all([this.host.run(killer), act()]);
    return states;
  }

  readToken(): string {
    return this.host.read(this.file).replace('TOKEN=', '').trim();
  }

  writeToken(token: string): void {
    this.host.write(this.file, `TOKEN=${token}\n`);
  }

  #formatQuestion(): string {
    return `curl -fsm 30 127.0.0.1:${this.port}/has`;
  }

  #formatRequest(path: string, token?: string): string {
    const header = token === undefined ? '' : `-H 'X-Node-Token: ${token}'`;
    return `curl -sm 600 -o /dev/null -w '%{http_code}\\n' ${header} 127.0.0.1:${this.port}${path} || true`;
  }

  #createFlag(name: string, age: Age | undefined): () => void {
    const path = `${this.directory}/${name}${age === undefined ? '' : `.${age}`}`;
    this.host.write(path, '');
    return () => this.host.remove(path);
  }
}
