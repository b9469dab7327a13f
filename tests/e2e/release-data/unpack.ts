/** Unpacks an archive for one test, and runs today's processes on it. Their clocks continue where the release stopped. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { HostRow, HubStatusAnswer, RotationStatus } from '@rollcall/protocol';
import { expect, onTestFinished } from 'vitest';
import { logTail } from '../harness/agents.ts';
import { type Child, type StartChild, startChild } from '../harness/child.ts';
import { type Answered, exchange } from '../harness/exchange.ts';
import { freePort } from '../harness/fleet.ts';
import { createRecorder } from '../harness/recorder.ts';
import { type WaitOptions, waitUntil } from '../harness/wait-until.ts';
import {
  agentConfig,
  agentHosts,
  archiveOf,
  type Facts,
  isFirstRelease,
  owner,
  placeholders,
  recordOf,
  shiftedClock,
  whileAdvancing,
} from './archive.ts';

type Launch = Pick<StartChild, 'main' | 'under' | 'env'>;

export class Unpacked {
  readonly dir: string = mkdtempSync(join(tmpdir(), 'rc-'));
  readonly facts: Facts;
  /** For every process. */
  readonly env: Record<string, string> = {};
  readonly #commit: string;
  readonly #recorder = createRecorder();
  readonly #children: Child[] = [];
  readonly #ports = { fleet: 0, operators: 0 };

  constructor(commit: string, archive: string = archiveOf(commit)) {
    this.#commit = commit;
    onTestFinished(async () => {
      await Promise.all(this.#children.map((child) => child.kill()));
      rmSync(this.dir, { recursive: true, force: true });
    });
    execFileSync('tar', ['-xzmpf', archive, '--no-same-owner', '-C', this.dir]);
    this.facts = JSON.parse(this.read('facts.json'));
    this.write('shift', String(this.facts.stoppedAtMs + 10_000 - Date.now()));
    mkdirSync(this.path('searched'));
    for (const file of agentHosts.map((host) => recordOf(commit, this.path(`state-${host}`))).filter(existsSync)) {
      const text = readFileSync(file, 'utf8');
      writeFileSync(file, text.replaceAll(placeholders.dir, this.dir).replaceAll(placeholders.owner, owner));
    }
  }

  get hubUrl(): string {
    return `https://127.0.0.1:${this.#ports.fleet}`;
  }

  path(name: string): string {
    return join(this.dir, name);
  }

  read(name: string): string {
    return readFileSync(this.path(name), 'utf8');
  }

  write(name: string, text: string): string {
    writeFileSync(this.path(name), text, { mode: 0o600 });
    return this.path(name);
  }

  start(args: readonly string[], launch: Launch = {}): Child {
    const env = { HOME: this.dir, ...shiftedClock(this.path('shift')), ...this.env, ...launch.env };
    const child = startChild({ ...launch, name: args.join(' '), args, env, recorder: this.#recorder });
    this.#children.push(child);
    return child;
  }

  /** Returns the output of a command that must succeed. */
  async run(...args: readonly string[]): Promise<string> {
    const child = this.start(args, { env: { ROLLCALL_HUB: `unix:${this.path('hub/operator.sock')}` } });
    expect((await child.ended).code, child.stderr() + child.stdout()).toBe(0);
    return child.stdout();
  }

  /** Resolves when the hub answers, or has ended. */
  async launchHub(flags: readonly string[] = [], launch: Launch = {}): Promise<Child> {
    this.#ports.fleet ||= await freePort();
    this.#ports.operators ||= await freePort();
    const { fleet, operators } = this.#ports;
    const listeners = [
      '--listen',
      `127.0.0.1:${fleet}`,
      '--operators',
      `127.0.0.1:${operators}`,
      '--metrics',
      '127.0.0.1:0',
    ];
    const pace = ['--heartbeat', '300ms', '--quiet-window', '1s'];
    const hub = this.start(['hub', 'start', '--dir', this.path('hub'), ...listeners, ...pace, ...flags], launch);
    await this.waitUntil('the hub answers', () => hub.hasEnded() || hub.stderr().includes('the hub is listening'));
    return hub;
  }

  async startHub(...flags: readonly string[]): Promise<Child> {
    const hub = await this.launchHub(flags);
    expect(hub.hasEnded(), hub.stderr()).toBe(false);
    return hub;
  }

  /** Uses the configuration that the release had, including its join token. */
  async startAgent(host: string, launch: Launch = {}): Promise<Child> {
    const config = this.write(`${host}.yaml`, agentConfig(this.#commit, this.dir, host));
    const listen = host === 'a' || isFirstRelease(this.#commit) ? ['--listen', `127.0.0.1:${await freePort()}`] : [];
    const scan = launch.main === undefined ? ['--scan-paths', this.path('searched')] : [];
    return this.start(['agent', 'start', '--config', config, '--hub', this.hubUrl, ...listen, ...scan], launch);
  }

  /** Sends a GET, or a POST if there is a body. */
  async ask<T>(path: string, body?: object): Promise<T> {
    const asked = body === undefined ? { method: 'GET' } : { method: 'POST', body: JSON.stringify(body) };
    const answer = await exchange({ socket: this.path('hub/operator.sock') }, { ...asked, path }, this.#recorder);
    if (answer.status !== 200) throw new Error(`${path}: ${answer.body}`);
    return answer.json<T>();
  }

  askWithToken(listener: 'fleet' | 'operators', path: string, token: string): Promise<Answered> {
    const headers = [['authorization', `Bearer ${token}`]] as const;
    return exchange({ port: this.#ports[listener] }, { method: 'GET', path, headers }, this.#recorder);
  }

  async host(id: string): Promise<HostRow> {
    return (await this.ask<{ host: HostRow }>(`/v1/hosts/${id}`)).host;
  }

  async rotation(secret: string): Promise<RotationStatus['rotation']> {
    return (await this.ask<RotationStatus>(`/v1/rotations/${secret}`)).rotation;
  }

  async failedChecks(): Promise<HubStatusAnswer['checks']> {
    return (await this.ask<HubStatusAnswer>('/v1/status')).checks.filter(({ ok }) => !ok);
  }

  async finishRotation(secret: string): Promise<void> {
    await this.waitUntil(
      `${secret} is rotated`,
      async () => {
        const { phase } = await this.rotation(secret);
        if (phase !== 'done') await this.ask(`/v1/rotations/${secret}/advance`, { from: phase });
        return phase === 'done';
      },
      whileAdvancing,
    );
  }

  waitUntil<T>(
    what: string,
    probe: () => T | undefined | false | Promise<T | undefined | false>,
    options: WaitOptions = {},
  ): Promise<T> {
    return waitUntil(what, probe, {
      withinMs: 60_000,
      everyMs: 150,
      story: () => this.#children.map(logTail).join('\n'),
      ...options,
    });
  }

  /** Compares the running hub with what the release said about the same data. */
  async expectSameData(): Promise<void> {
    const { facts } = this;
    const { hosts } = await this.ask<{ hosts: HostRow[] }>('/v1/hosts');
    expect(hosts.map((host) => ({ ...host, fingerprint: host.pin?.fingerprint ?? null }))).toMatchObject(facts.hosts);
    expect(hosts.filter(({ flags }) => flags.includes('unreadable'))).toEqual([]);
    expect((await this.host('banned')).flags).toContain('banned');
    expect((await this.ask<{ authMethods: unknown[] }>('/v1/hosts/a')).authMethods).toMatchObject([
      { accepted: false, reason: 'has an agent' },
      { accepted: true },
      { accepted: true },
    ]);
    expect(await this.ask('/v1/rotations')).toMatchObject({ rotations: facts.rotations });
    const phases = {
      api: 'observe',
      closing: isFirstRelease(this.#commit) ? 'disable' : 'done',
      finished: 'done',
      master: 'switch',
      paused: 'accept',
      undone: 'rolled_back',
    };
    for (const [secret, phase] of Object.entries(phases))
      expect(await this.rotation(secret)).toMatchObject({ secret, phase });
    expect(JSON.stringify((await this.rotation('paused')).pausedBecause)).toContain('change freeze');
    const { records } = await this.ask<{ records: unknown[] }>('/v1/audit?limit=500');
    expect(records.slice(0, facts.audit.length)).toMatchObject(facts.audit);
    expect((await this.askWithToken('operators', '/v1/hosts', facts.operatorToken)).status).toBe(200);
    expect((await this.askWithToken('fleet', '/v1/whoami', facts.hostToken)).json()).toMatchObject({ host: 'printer' });
  }
}
