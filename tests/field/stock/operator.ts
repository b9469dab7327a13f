/** An operator who imports a secret, and from then on changes the host only with commands that Rollcall has printed, and a server's own flags. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Host } from '../harness/hosts.ts';
import { reportsOf } from '../harness/results.ts';
import { countDone, readStatus } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';
import type { Bench, Program } from './program.ts';

/** Rollcall has declined to go on. The message is its output. */
export class Refusal extends Error {}

const ROTATION_MS = 900_000;
/** A rotation can be blocked briefly, as between a write and the scan that follows it. */
const STOPPED_MS = 90_000;
const CONNECT = /^ *(rollcall service connect .*)/gm;
const UNDO = /rollcall service remove .*/;

export class Operator {
  /** The commands that it has run to connect the program. */
  readonly followed: string[] = [];
  /** The printed commands as they were printed. */
  readonly #seen = new Set<string>();
  #undo: string | undefined;
  readonly #site: Site;
  readonly #bench: Bench;
  readonly #program: Program;

  constructor(site: Site, bench: Bench, program: Program) {
    this.#site = site;
    this.#bench = bench;
    this.#program = program;
  }

  /** The copy of the value is in /run, which no scan searches. */
  async import(value: string): Promise<void> {
    const { control, web } = this.#bench;
    const { name, login, length, port } = this.#program;
    const text = login ? `postgresql://${login}:${value}@${control.address}:5432/${login}` : value;
    await control.run(`umask 077; echo '${login ? 'DATABASE_URL=' : ''}${text}' > /run/copy-of-${name}`);
    const source = login ? `--env-file /run/copy-of-${name} --variable DATABASE_URL` : `--file /run/copy-of-${name}`;
    if (login) await this.#type(control, `rollcall agent issuer-setup ${name} ${source} --yes`);
    const flags = login ? ' --issuer control' : length ? ' --weak' : '';
    await this.#type(control, `rollcall secret import ${name} ${source} --used-by ${web.name}${flags}`);
    if (!login && port === undefined)
      await this.#type(control, `rollcall rotation accept ${name} no_service --for all --reason 'No front'`);
    await control.run(`rm /run/copy-of-${name}`);
  }

  async connect(): Promise<void> {
    await this.#follow(await this.#type(this.#bench.control, `rollcall secret scan ${this.#program.name}`));
    const plan = await this.#type(this.#bench.control, `rollcall rotation plan ${this.#program.name}`);
    const declare = /`(rollcall secret declare \S+ --format [^`]+)`/.exec(plan.replaceAll(/\s+/g, ' '))?.[1];
    if (declare !== undefined) await this.#type(this.#bench.control, declare);
  }

  /** Resolves when the rotation is done. */
  async rotate(): Promise<void> {
    const site = this.#site;
    const { control, web } = this.#bench;
    const { name, caller } = this.#program;
    const before = countDone(site, name);
    await this.#type(control, `rollcall rotation start ${name} --auto all`);
    let movingAtMs = Date.now();
    const findEnd = async (): Promise<'done' | { refusal: string } | false> => {
      if (countDone(site, name) > before) return 'done';
      // A call during the restart fails.
      if (caller !== undefined) await web.run(`${caller} || true`);
      const { verdict, outlook } = await readStatus(site, name);
      // Without a service that reports its callers, only an operator ends the observe phase.
      if (outlook === 'ready') await this.#type(control, `rollcall rotation advance ${name}`);
      if (verdict !== 'blocked' && verdict !== 'unverified') movingAtMs = Date.now();
      if (Date.now() - movingAtMs < STOPPED_MS) return false;
      const status = await this.#type(control, `rollcall rotation status ${name}`);
      if (!(await this.#follow(status))) return { refusal: status };
      movingAtMs = Date.now();
      return false;
    };
    const end = await site.until(`the rotation of ${name} ends`, findEnd, ROTATION_MS);
    if (end !== 'done') throw new Refusal(end.refusal);
  }

  /** Runs the command that `service connect` has printed for that. */
  async disconnect(): Promise<void> {
    if (this.#undo === undefined) throw new Error('No command was printed to undo the connection.');
    await this.#type(this.#bench.web, this.#undo);
  }

  /** Returns whether the output had a new command. */
  async #follow(output: string): Promise<boolean> {
    const printed = new Set([...output.matchAll(CONNECT)].map(([, command = '']) => command));
    const commands = [...printed].filter((command) => !this.#seen.has(command));
    for (const command of commands) {
      this.#seen.add(command);
      const whole = this.#withPort(command);
      this.followed.push(whole);
      this.#undo = UNDO.exec(await this.#type(this.#bench.web, `${whole} --yes`))?.[0];
    }
    return commands.length > 0;
  }

  #withPort(command: string): string {
    const { unit, port } = this.#program;
    if (port === undefined || !command.includes(` ${unit}`)) return command;
    return [command, port.flag, port.more ?? []].flat().join(' ');
  }

  /** A command that only looks has status 3 if it finds something to do. */
  async #type(host: Host, command: string): Promise<string> {
    const output = await host.run(`${command} 2>&1 < /dev/null && echo 'status 0' || echo "status $?"`);
    appendFileSync(join(reportsOf('stock'), `${this.#program.name}.txt`), `${host.name}# ${command}\n${output}\n\n`);
    const hasFindings = /^rollcall \w+ (?:scan|plan|status) /.test(command) && output.endsWith('status 3');
    if (!hasFindings && !output.endsWith('status 0')) throw new Refusal(output);
    return output;
  }
}
