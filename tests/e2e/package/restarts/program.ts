/** One instance of `daemon.py`: its files, the faults and gates that steer it, and what it says about itself. */
import { hash } from 'node:crypto';
import { waitUntil } from '../../harness/wait-until.ts';
import { type Host, PATIENCE_MS } from './host.ts';
import type { Secret } from './secret.ts';

/** Whether a process has the token from before the rotation, or any other. */
export type Age = 'old' | 'new';

/** With `fails-to-start`, systemd's start fails. With `crashes-at-start`, the program exits just after that start. */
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

/** A command of `step.sh`. It has no token, so its faults and gates take no age. `reload` and `reloaded` surround the signal of a reload. */
type Step = 'drain' | 'reload' | 'reloaded';

/** A point at which the program waits while the gate is closed. It tells systemd that it has started between `start` and `listen`. */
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

  /** Forgets the events so far, and from now on calls this token the old one. */
  reset(oldToken: string): void {
    this.#oldToken = oldToken;
    this.host.write(`${this.directory}/old`, hash('sha256', oldToken).slice(0, 12));
    this.host.write(`${this.directory}/events`, '');
  }

  /** The command line that starts the program. Without `tokenFile`, it reads the variable TOKEN. */
  formatCommand(tokenFile = ''): string {
    return `/usr/bin/python3 -BS /usr/local/lib/daemon.py ${this.directory} ${this.port} ${tokenFile}`.trim();
  }

  formatStep(step: Step): string {
    return `/bin/sh /usr/local/lib/step.sh ${this.directory} ${step}`;
  }

  /** Gives the fault to the processes of that age, or to all. Returns the function that repairs it. */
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

  /** Returns the token that the running program uses, or an empty text if it does not answer. */
  ask(): Promise<string> {
    return this.host.run(`${this.#formatQuestion()} || true`);
  }

  /** Sends one request without a retry, and resolves to its status. That is `000` if the connection fails. */
  request(path: string, token?: string): Promise<string> {
    return this.host.run(this.#formatRequest(path, token));
  }

  /** Sends requests one after another. Returns the function that stops them, and resolves to their different statuses. */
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

  /** Runs `act`, and kills the agent as soon as that has replaced the file. Resolves to the states of `units` at that time. */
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
