/** The token files and services of an agent, with real files, sockets and commands, beside a program that they serve. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type RequestOptions, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Assignment } from '@rollcall/core/seal';
import { FakeClock } from '@rollcall/core/testing';
import { readAgentConfig } from '@rollcall/protocol';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import { expect, onTestFinished } from 'vitest';
import { systemLogFiles } from '../adapters/logs/log-files.ts';
import { withFile } from '../adapters/managed-files/with-file.ts';
import { probeService } from '../adapters/services/probe-service.ts';
import { openServiceSockets } from '../adapters/services/service-server.ts';
import { listConnections } from '../adapters/sockets/list-connections.ts';
import { systemAccounts } from '../adapters/system/system-accounts.ts';
import { systemProcesses } from '../adapters/system/system-processes.ts';
import { openSystemStore } from '../adapters/token-files/system-stores.ts';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import { hubRoot } from '../fleet.fixture.ts';
import { createServices, type Services } from '../services/services.ts';
import { createDestinations } from '../stores/run-destinations.ts';
import type { TokenFiles } from '../token-files/run-token-files.ts';
import { holding, makePlace, type Place } from '../token-files/running-token-files.fixture.ts';
import { tokenAssignment, tokenText } from '../token-files/token-file.fixture.ts';

export const NOBODY = 65_534;
const quiet = (): void => undefined;

export class Host {
  readonly place: Place = makePlace();
  readonly clock: FakeClock = new FakeClock();
  readonly socket: string = `${this.place.state}/web.sock`;
  readonly tokenFiles: TokenFiles;
  readonly services: Services;
  /** The program reads its tokens here for each request. */
  readsFrom: string = this.place.path;
  /** The hooks let a test give the program a fault. */
  faults: { status?: (token: string) => number | undefined; report?: (use: object) => object } = {};
  url = '';
  #probing = 0;

  constructor() {
    const ports = {
      clock: this.clock,
      random: systemRandom,
      log: { debug: quiet, info: quiet, warn: quiet, error: quiet },
      accounts: systemAccounts,
    };
    this.tokenFiles = createDestinations(
      {
        ...ports,
        // Tests must not read the mounts of other processes.
        files: { ...systemTokenFileStorage, readMounts: async () => ({ isComplete: true, of: async () => [] }) },
        processes: systemProcesses,
        directory: this.place.state,
        host: 'agent-7',
        hubRoot: hubRoot.public,
        openStore: openSystemStore,
        withFile,
        claimsOf: () => [],
        askHub: (_secret, onAnswer) => onAnswer({ isCurrent: true, held: undefined }),
      },
      [],
      holding(),
    );
    this.services = createServices(
      {
        ...ports,
        logFiles: systemLogFiles,
        listConnections,
        tokenFiles: this.tokenFiles.states,
        ask: async (...args) => {
          this.#probing += 1;
          const result = await probeService(...args);
          this.#probing -= 1;
          return result;
        },
        open: (config, requests) => openServiceSockets(ports, config, requests),
        verifyHost: async () => false,
        store: async () => undefined,
      },
      [],
      undefined,
    );
    this.hold(tokenAssignment({ versions: [1, 2] }));
    this.tokenFiles.confirm();
    const stopping = new AbortController();
    const running = Promise.all([this.tokenFiles.run(stopping.signal), this.services.run(stopping.signal)]);
    onTestFinished(async () => {
      stopping.abort();
      await running;
      this.place.clear();
    });
  }

  hold(assignment: Assignment): void {
    for (const part of [this.tokenFiles, this.services]) part.hold(holding(assignment));
  }

  /** Like `rollcall agent reload` with these settings for the token file. */
  reload(settings: object = {}, ...others: object[]): void {
    const items = [{ name: 'web', path: this.place.path, ...settings }, ...others];
    const text = JSON.stringify({ token_files: items.map((item) => ({ secret: 'fleet', ...item })) });
    const { tokenFiles = [] } = readAgentConfig({ file: 'agent.yaml', text }, {});
    for (const part of [this.tokenFiles, this.services]) part.configure(tokenFiles);
  }

  /** Starts an instance of the program, and sends the callers there. */
  async startProgram(): Promise<void> {
    const server = createServer(({ headers }, response) => {
      void this.#answer(String(headers['x-node-token']), headers['user-agent'] ?? '')
        .catch(() => 500)
        .then((status) => response.writeHead(status).end());
    });
    this.url = `http://127.0.0.1:${await listen(server)}/`;
  }

  async untilReported(code: string): Promise<void> {
    await expect.poll(() => this.#nextCodes(), { timeout: 40_000, interval: 25 }).toContain(code);
  }

  async untilHealthy(): Promise<void> {
    await expect.poll(() => this.#nextCodes(), { timeout: 40_000, interval: 25 }).toEqual([]);
  }

  /** Calls the program from before the step until the agent reports nothing. Resolves with the different statuses. */
  async follow(step: () => unknown): Promise<number[]> {
    const call = () => send(this.url, { headers: { 'x-node-token': tokenText(1), 'user-agent': 'job/1' } });
    const statuses = new Set([await call()]);
    const done = new AbortController();
    const calling = (async () => {
      for (; !done.signal.aborted; await sleep(200)) statuses.add(await call());
    })();
    try {
      await step();
      // The clock stands still, so the agent has not repaired anything yet.
      statuses.add(await call());
      await this.untilHealthy();
    } finally {
      done.abort();
      await calling;
    }
    return [...statuses.add(await call())];
  }

  async #answer(token: string, userAgent: string): Promise<number> {
    const { accept } = JSON.parse(readFileSync(`${this.readsFrom}/tokens.json`, 'utf8')) as {
      accept: { token: string; version: number }[];
    };
    const version = accept.find((one) => one.token === token)?.version;
    if (version !== undefined) {
      const use = { version, source: '127.0.0.1', userAgent, count: 1 };
      const options = { socketPath: this.socket, method: 'POST', headers: { 'content-type': 'application/json' } };
      await send('http://agent/v1/usage', options, JSON.stringify(this.faults.report?.(use) ?? { uses: [use] }));
    }
    return this.faults.status?.(token) ?? (version === undefined ? 401 : 200);
  }

  /** Lets time pass, except during a probe, and returns all that is wrong or unproven. */
  async #nextCodes(): Promise<string[]> {
    if (this.#probing === 0) await this.clock.advance(10_000);
    const report = this.services.reports.take();
    this.services.reports.taken(report);
    const files = this.tokenFiles.states();
    return [
      ...files.flatMap(({ problem, state }) => problem ?? (state === 'reloaded' ? [] : state)),
      ...this.services
        .status()
        .flatMap(({ problem, passed, reports }) => problem ?? (passed && reports ? [] : 'unproven')),
      ...[...files, ...(report.services ?? [])].flatMap(({ gaps = [] }) => gaps.map(({ code }) => code)),
    ];
  }
}

export async function startHost(): Promise<Host> {
  const host = new Host();
  host.reload();
  await host.untilHealthy();
  await host.startProgram();
  return host;
}

/** Resolves with the port. */
export async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** Resolves with 0 if there is no answer. */
export function send(url: string, options: RequestOptions, body = ''): Promise<number> {
  return new Promise((resolve) => {
    request(url, { ...options, agent: false }, (answer) => resolve(answer.resume().statusCode ?? 0))
      .on('error', () => resolve(0))
      .end(body);
  });
}

export async function asNobody<T>(act: () => T | Promise<T>): Promise<T> {
  process.seteuid?.(NOBODY);
  try {
    return await act();
  } finally {
    process.seteuid?.(0);
  }
}
