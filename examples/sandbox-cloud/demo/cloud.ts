/**
 * Runs a complete sandbox cloud on this machine, for the example, its tests and a benchmark. It consists of a hub (the
 * Rollcall server), the control plane (the example's server that places sandboxes), and hosts, each with a daemon that
 * runs sandboxes. The control plane and each host are simulated machines, each with its own directory and its own
 * Rollcall agent, which writes that machine's certificates and tokens.
 */
import type { ChildProcess } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { freePort } from '../../quickstart/free-port.ts';
import { compileCache, Terminal } from '../../quickstart/terminal.ts';
import { Api } from '../cli/api.ts';
import { runtimes } from '../host/runtimes.ts';
import { CONTROL_PLANE, daemonIdentity } from '../shared/identities.ts';

/** Starts and stops the processes of a local cloud whose files are all under `dir`. */
export class LocalCloud {
  readonly dir: string;
  readonly terminal: Terminal;
  readonly api: Api;
  /** The most recently started process for each name: `hub`, `control-plane`, `agent-MACHINE` and `daemon-HOST`. */
  readonly processes = new Map<string, ChildProcess>();
  /**
   * The URL of each listener: `hub` (the operator API), `users` and `hosts` (both the control plane's), and
   * `daemon-HOST`.
   */
  readonly urls: Record<string, string> = {};
  readonly #endpoint;
  readonly #runtime: string;
  #hosts: readonly string[] = [];

  constructor(dir: string, runtime = 'process') {
    this.#runtime = runtime;
    this.dir = dir;
    this.terminal = new Terminal(dir);
    this.#endpoint = { url: '', tokenFile: `${dir}/control/token/send`, caFile: `${dir}/control/tls/bundle.pem` };
    this.api = new Api(this.#endpoint);
  }

  /**
   * Starts the hub, the control plane and the given hosts, and waits until all hosts are ready. Then writes the command
   * `bin/sandbox`. `hubFlags` are added to `rollcall hub start`.
   */
  async start(hosts: readonly string[], hubFlags = ''): Promise<void> {
    this.#hosts = hosts;
    this.#endpoint.url = `https://127.0.0.1:${await freePort()}`;
    await this.#startHub(hubFlags);
    // The users' token is a shared token. Without this, the hub would also accept it as a host's credential in
    // heartbeats.
    await this.rollcall('auth-method deny shared-token --reason users-only');
    await Promise.all(['control', ...hosts].map((name) => this.rollcall(`host add ${name} > ${name}.join-token`)));
    await this.rollcall('secret create user-token --used-by control');
    await this.rollcall('operator add sandbox-cloud --role control-plane > hub-token');
    await Promise.all([this.#startControlPlane(), ...hosts.map((host) => this.#joinHost(host))]);
    await Promise.all(hosts.map((host) => this.startDaemon(host)));
    await this.terminal.until('all hosts are ready', async () => {
      return (await this.api.hosts()).filter(({ status }) => status === 'ready').length === hosts.length;
    });
    this.#writeCommand();
  }

  /**
   * Runs a `rollcall` command and returns its standard output. Throws if the command fails. The line is split at
   * whitespace, so quotes are not supported. If it ends with ` > FILE`, the output is also written to that file.
   */
  async rollcall(line: string): Promise<string> {
    const [command = '', file] = line.split(' > ');
    const { exit, stdout, text } = await this.terminal.run(...wordsOf(command));
    if (exit !== 0) throw new Error(`rollcall ${command} exited with ${exit}: ${text}`);
    if (file !== undefined) writeFileSync(join(this.dir, file), stdout, { mode: 0o600 });
    return stdout;
  }

  /** Starts the Rollcall agent of a machine, without waiting until it is ready. */
  startAgent(machine: string): void {
    this.#startRollcall(`agent-${machine}`, `agent start --config ${machine}/agent.yaml --join ${machine}.join-token`);
  }

  /** Starts the sandbox daemon of a host, waits until it listens, and records its URL in `urls`. */
  async startDaemon(host: string, capacity = '--slots 8 --memory-mb 4096'): Promise<void> {
    const flags = `--state ${host}/daemon --identity ${host}/tls --agent ${host}/daemon.sock
      --sign-on ${host}/sign-on --control-plane ${this.urls['hosts']} --runtime ${this.#runtime} ${capacity}`;
    this.urls[`daemon-${host}`] = JSON.parse(await this.#startProgram(`daemon-${host}`, 'host', flags)).url;
  }

  /** Stops all processes and destroys all sandboxes, which would otherwise outlive their daemons. */
  async stop(): Promise<void> {
    await this.terminal.stop();
    for (const host of this.#hosts) {
      const runtime = runtimes[this.#runtime]?.(join(this.dir, host, 'daemon', this.#runtime));
      if (runtime) for (const id of (await runtime.list()).sandboxes) await runtime.destroy(id);
    }
  }

  async #startHub(flags: string): Promise<void> {
    const operators = `127.0.0.1:${await freePort()}`;
    this.urls['hub'] = `https://${operators}`;
    await this.rollcall(`hub init --dir hub --root-key-file root --listen 127.0.0.1:${await freePort()}`);
    // Far shorter than the defaults, so that a rotation takes seconds.
    const timers = '--heartbeat 1s --quiet-window 2s';
    this.#startRollcall('hub', `hub start --dir hub --operators ${operators} --metrics 127.0.0.1:0 ${timers} ${flags}`);
    await this.terminal.untilHubAnswers();
  }

  async #startControlPlane(): Promise<void> {
    const { url } = this.#endpoint;
    await this.#join('control', CONTROL_PLANE, {
      name: 'users',
      path: `${this.dir}/control/token`,
      secret: 'user-token',
      header: 'Authorization',
      probe_url: `${url}/hosts`,
      probe_identity_path: `${this.dir}/control/tls`,
      socket: `${this.dir}/control/users.sock`,
    });
    const flags = `--database control/sandboxes.db --identity control/tls --user-token control/token
      --hub ${this.urls['hub']} --hub-token hub-token --hub-root hub/hub-root.json
      --listen ${new URL(url).host} --host-listen 127.0.0.1:0`;
    Object.assign(this.urls, JSON.parse(await this.#startProgram('control-plane', 'control-plane', flags)));
  }

  #joinHost(host: string): Promise<void> {
    const path = `${this.dir}/${host}/sign-on`;
    return this.#join(host, daemonIdentity(host), {
      name: 'sign-on',
      path,
      secret: 'master',
      sign_on_from: ['sandbox-cloud'],
    });
  }

  /**
   * Configures and starts a machine's agent, and waits until the agent has written all its token files, the directories
   * from which programs read credentials. `tls` receives the certificate for `identity`, and `more` lists the others.
   */
  async #join(
    machine: string,
    identity: string,
    ...more: ({ path: string } & Record<string, unknown>)[]
  ): Promise<void> {
    const home = join(this.dir, machine);
    const files = [{ name: 'tls', path: `${home}/tls`, identity }, ...more];
    const config = {
      state: `${home}/state`,
      scan_paths: [`${home}/jobs`],
      scan_processes: process.pid,
      token_files: files,
      daemon_api: [{ socket: `${home}/daemon.sock` }],
    };
    mkdirSync(home, { mode: 0o700 });
    mkdirSync(`${home}/jobs`);
    writeFileSync(`${home}/agent.yaml`, JSON.stringify(config, undefined, 2), { mode: 0o600 });
    await this.rollcall(`identity assign ${identity} ${machine}`);
    this.startAgent(machine);
    await this.terminal.until(`${machine} has its credentials`, async () =>
      files.every(({ path }) => existsSync(path)),
    );
  }

  #startRollcall(name: string, line: string): void {
    this.processes.set(name, this.terminal.startRollcall(name, ...wordsOf(line)));
  }

  /** Starts `FOLDER/main.ts` of the example, and returns the line of JSON that it prints once it is listening. */
  async #startProgram(name: string, folder: string, flags: string): Promise<string> {
    const child = this.terminal.start(name, ['--conditions=rollcall-source', mainOf(folder), ...wordsOf(flags)]);
    this.processes.set(name, child);
    for await (const line of child.stdout ? createInterface(child.stdout) : []) return line;
    throw new Error(`${name} did not start`);
  }

  /** Writes `bin/sandbox`, which runs the CLI against this cloud. */
  #writeCommand(): void {
    const { url, tokenFile, caFile } = this.#endpoint;
    const script = `#!/bin/sh
export SANDBOX_URL=${url} SANDBOX_TOKEN_FILE=${quote(tokenFile)} SANDBOX_CA_FILE=${quote(caFile)}
export NODE_COMPILE_CACHE=${quote(compileCache)}
exec ${quote(process.execPath)} ${quote(mainOf('cli'))} "$@"
`;
    mkdirSync(`${this.dir}/bin`);
    writeFileSync(`${this.dir}/bin/sandbox`, script, { mode: 0o700 });
  }
}

const mainOf = (folder: string) => join(import.meta.dirname, '..', folder, 'main.ts');
const wordsOf = (line: string) => line.trim().split(/\s+/);
const quote = (word: string) => `'${word.replaceAll("'", `'\\''`)}'`;
