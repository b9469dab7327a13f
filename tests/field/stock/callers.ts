/** The callers of a server behind a front. They run on its host, because the servers listen on loopback. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Host } from '../harness/hosts.ts';
import { reportsOf } from '../harness/results.ts';
import type { Row, Site } from '../harness/site.ts';
import type { Program } from './program.ts';

/** More than the callers send on one connection. */
const SETTLING_CALLS = 60;

/** Does nothing for a program without `calls`. */
export class Callers implements AsyncDisposable {
  readonly #site: Site;
  readonly #web: Host;
  readonly #program: Program;
  readonly #unit: string;
  readonly #log: string;
  #isRunning = false;
  #hasTokenFile = false;

  constructor(site: Site, web: Host, program: Program) {
    this.#site = site;
    this.#web = web;
    this.#program = program;
    this.#unit = `calls-to-${program.name}`;
    this.#log = `/run/${this.#unit}.log`;
  }

  /** Resolves once they are calling. */
  async start(): Promise<void> {
    const { name, port: { calls } = {} } = this.#program;
    if (calls === undefined) return;
    if (calls.includes('$TOKEN_FILE') && !this.#hasTokenFile)
      await this.#web.run(`rollcall service add ${this.#unit} --secret ${name} --send-only`);
    this.#hasTokenFile = true;
    // Each caller finishes its last call when the unit stops.
    await this.#web.run(`TOKEN_FILE=/etc/rollcall/tokens/${this.#unit}/send; touch ${this.#log}
      systemd-run --collect --unit ${this.#unit} -p KillMode=mixed -p TimeoutStopSec=150 \\
        /usr/local/bin/keep-calling ${this.#log} ${calls}`);
    this.#isRunning = true;
    await this.#untilMore(4);
  }

  /** Rejects if they have stopped calling before. */
  async stop(): Promise<void> {
    if (this.#isRunning) await this.#untilMore(1);
    await this[Symbol.asyncDispose]();
  }

  /** They go on for a while after `work`, so that its effect on their open connections shows. */
  async during<Result>(work: () => Promise<Result>): Promise<Result> {
    await this.start();
    const result = await work();
    if (this.#isRunning) await this.#untilMore(SETTLING_CALLS);
    await this.stop();
    return result;
  }

  async judge(): Promise<Row[]> {
    const { name, port } = this.#program;
    if (port?.calls === undefined) return [];
    const lines = await this.#read();
    const failures = lines.filter((line) => line !== 'ok');
    appendFileSync(join(reportsOf('stock'), `${name}.txt`), failures.map((line) => `failed call: ${line}\n`).join(''));
    const failed = failures.length;
    const sent = lines.length;
    const measure = `${name}: failed ${port.calls.startsWith('http') ? 'requests' : 'connections'}`;
    return [{ measure, result: `${failed} of ${sent}`, bound: '0', isMet: failed === 0, requests: { failed, sent } }];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#isRunning) return;
    this.#isRunning = false;
    await this.#web.run(`systemctl stop ${this.#unit} || true`);
  }

  async #untilMore(count: number): Promise<void> {
    const wanted = (await this.#read()).length + count;
    await this.#site.until(`${this.#program.name} gets calls`, async () => (await this.#read()).length >= wanted);
  }

  async #read(): Promise<string[]> {
    return (await this.#web.run(`cat ${this.#log}`)).split('\n').filter(Boolean);
  }
}
