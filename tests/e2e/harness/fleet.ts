/**
 * The main harness of the end-to-end tests. It runs a hub (the Rollcall server), agents (the daemon on each host) and
 * CLI commands as real processes in a temporary directory.
 */
import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type HubRootFile, parseHubRootFile, parseJoinToken } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type {
  AddHostAnswer,
  AddHostBody,
  AgentStatusAnswer,
  HostRow,
  HubStatusAnswer,
  RotationStatus,
} from '@rollcall/protocol';
import { freePort } from '../../../examples/quickstart/free-port.ts';
import { createAgents, logTail } from './agents.ts';
import { type Child, startChild } from './child.ts';
import { type Answered, exchange } from './exchange.ts';
import { createRecorder, type Recorder } from './recorder.ts';
import { openStore, type Store } from './store.ts';
import { waitUntil } from './wait-until.ts';

export { freePort };

export interface FleetOptions {
  /** The entry file of another Rollcall build, which then runs the hub and the commands, but not the agents. */
  readonly main?: string;
  /** Flags that select the database, for `hub init`, `hub add-replica` and `hub start`. */
  readonly databaseFlags?: readonly string[];
  /** Makes this hub another replica of the given fleet's hub. */
  readonly replicaOf?: Fleet;
  /** Flags for `hub start`. They replace the default, `--heartbeat 200ms`. */
  readonly hubFlags?: readonly string[];
  /** A master key to import. By default the hub generates one; `null` creates none. */
  readonly master?: Uint8Array | null;
  /** Environment variables for the hub, the agents and the commands. */
  readonly env?: Readonly<Record<string, string>>;
  readonly hubNodeArgs?: readonly string[];
  readonly hubEnv?: Readonly<Record<string, string>>;
  /** A program that runs the hub, with its arguments. */
  readonly hubUnder?: readonly string[];
}

/** The result of a CLI command. */
export interface Ran {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
  /** Parses standard output. Throws if it is not JSON. */
  readonly json: <T = Record<string, unknown>>() => T;
}

export interface Fleet {
  readonly dir: string;
  readonly recorder: Recorder;
  /** The loopback port for hosts. */
  readonly port: number;
  readonly files: {
    readonly database: string;
    readonly kek: string;
    readonly hubRoot: string;
    readonly offlineKey: string;
  };
  /** Returns the hub process that was started last. */
  readonly hub: () => Child;
  /** Starts a hub process with these additional flags, and waits until it responds. */
  readonly startHub: (...flags: readonly string[]) => Promise<Child>;
  /** Runs a CLI command. A nonzero exit code is returned, not thrown. */
  readonly rollcall: (...args: readonly string[]) => Promise<Ran>;
  /**
   * Calls the hub's operator socket and returns the parsed answer. Throws unless the status is 200. Unlike a CLI
   * command, this is cheap enough for polling.
   */
  readonly ask: <T>(method: 'GET' | 'POST' | 'PUT', path: string, body?: unknown) => Promise<T>;
  /** Like `ask`, but returns the whole response, whatever its status. */
  readonly askRaw: (method: 'GET' | 'POST' | 'PUT', path: string, body?: unknown) => Promise<Answered>;
  readonly metrics: () => Promise<string>;
  readonly host: (id: string) => Promise<HostRow>;
  /** Returns the status of the master key's rotation. */
  readonly rotation: () => Promise<RotationStatus>;
  /** Registers a host and returns its join token. */
  readonly addHost: (id: string, body?: Partial<AddHostBody>) => Promise<string>;
  /** Returns the path of the state directory of a host's agent. */
  readonly stateOf: (id: string) => string;
  /** Writes a file with mode 0600 in the temporary directory, and returns its path. */
  readonly write: (name: string, content: string | Uint8Array) => string;
  readonly startAgent: (id: string, ...flags: readonly string[]) => Child;
  /** Adds a host and starts its agent. Resolves when the host has authenticated with a version of the master key. */
  readonly joinAgent: (id: string) => Promise<Child>;
  readonly agentStatus: (id: string) => Promise<AgentStatusAnswer>;
  /** Opens the hub's database file directly. `close` closes it. */
  readonly store: () => Store;
  /** Polls like `waitUntil`, and adds the processes' last log lines to its errors. */
  readonly waitUntil: typeof waitUntil;
  /** Returns the last log lines of every hub and agent. */
  readonly story: () => string;
  /** Kills all hubs and agents, and deletes the temporary directory. */
  readonly close: () => Promise<void>;
}

/**
 * Initializes and starts a hub, and by default creates its master key. The fleet has no hosts yet. If a step fails,
 * cleans up and throws.
 */
export async function createFleet(options: FleetOptions = {}): Promise<Fleet> {
  const {
    databaseFlags = [],
    hubFlags = ['--heartbeat', '200ms'],
    master,
    hubNodeArgs = [],
    hubEnv = {},
    hubUnder = [],
  } = options;
  const recorder = createRecorder();
  const agents = createAgents(recorder, options.env);
  const { dir } = agents;
  const port = await freePort();
  const metricsPort = await freePort();
  const hubDir = join(dir, 'hub');
  const operatorSocket = join(hubDir, 'operator.sock');
  const env = { HOME: dir, ROLLCALL_HUB: `unix:${operatorSocket}`, ...options.env };
  const hubs: Child[] = [];
  const stores: Store[] = [];
  let hub: Child | undefined;

  const story = () => `${hubs.map(logTail).join('\n')}\n${agents.story()}`;
  const wait: typeof waitUntil = (what, probe, given) => waitUntil(what, probe, { story, ...given });

  const run = async (args: readonly string[], input?: Uint8Array): Promise<Ran> => {
    const name = `rollcall ${args.slice(0, 2).join(' ')}`;
    const child = startChild({
      name,
      args,
      main: options.main,
      recorder,
      env,
      ...(input === undefined ? {} : { input }),
    });
    const { code } = await child.ended;
    const stdout = child.stdout();
    return { code, stdout, stderr: child.stderr(), json: <T>() => JSON.parse(stdout) as T };
  };

  // Waits as long as the command line does, because the hub may wait for an issuer or for other replicas.
  const askRaw: Fleet['askRaw'] = (method, path, body) =>
    exchange(
      { socket: operatorSocket },
      { method, path, timeoutMs: limits.operatorCallMs, ...(body === undefined ? {} : { body: JSON.stringify(body) }) },
      recorder,
    );
  const ask = async <T>(method: 'GET' | 'POST' | 'PUT', path: string, body?: unknown): Promise<T> => {
    const answer = await askRaw(method, path, body);
    if (answer.status !== 200) throw new Error(`${method} ${path}: ${answer.status} ${answer.body}`);
    return answer.json<T>();
  };

  const fleet: Fleet = {
    dir,
    recorder,
    port,
    files: {
      database: join(hubDir, 'hub.db'),
      kek: `${hubDir}.kek`,
      hubRoot: join(hubDir, 'hub-root.json'),
      offlineKey: `${hubDir}.offline-root-key`,
    },
    hub: () => {
      if (hub === undefined) throw new Error('there is no hub');
      return hub;
    },
    startHub: async (...flags) => {
      const where = ['--dir', hubDir, '--metrics', `127.0.0.1:${metricsPort}`, '--log-level', 'debug'];
      if (options.replicaOf !== undefined) where.push('--listen', `127.0.0.1:${port}`);
      const child = startChild({
        name: 'hub',
        main: options.main,
        args: ['hub', 'start', ...where, ...databaseFlags, ...hubFlags, ...flags],
        recorder,
        nodeArgs: hubNodeArgs,
        under: hubUnder,
        env: { ...env, ...hubEnv },
      });
      hub = child;
      hubs.push(child);
      const answers = async () => {
        if (child.hasEnded()) throw new Error(`the hub has ended: ${child.stderr()}`);
        return await ask<HubStatusAnswer>('GET', '/v1/status');
      };
      // A hub with more than a page of hosts listens before it has read them all.
      await wait('the hub answers', answers, { refusals: ['loading_hosts'] });
      return child;
    },
    rollcall: (...args) => run(args),
    ask,
    askRaw,
    metrics: async () => (await exchangePlain(metricsPort)).text,
    host: async (id) => (await ask<{ host: HostRow }>('GET', `/v1/hosts/${id}`)).host,
    rotation: () => ask<RotationStatus>('GET', '/v1/rotations/master'),
    addHost: async (host, body = {}) => (await ask<AddHostAnswer>('POST', '/v1/hosts', { host, ...body })).token ?? '',
    stateOf: agents.stateOf,
    write: agents.write,
    startAgent: agents.start,
    joinAgent: async (id) => {
      const token = fleet.write(`${id}.token`, await fleet.addHost(id));
      const child = fleet.startAgent(id, '--join', token);
      await wait(`${id} has proven a version`, async () => (await fleet.host(id)).proven['master'] !== undefined);
      return child;
    },
    agentStatus: agents.status,
    store: () => {
      const store = openStore(fleet.files.database, fleet.files.kek);
      stores.push(store);
      return store;
    },
    waitUntil: wait,
    story,
    close: async () => {
      for (const store of stores) store.close();
      await Promise.all(hubs.map((child) => child.kill('SIGKILL')));
      await agents.close();
    },
  };

  try {
    const { replicaOf } = options;
    if (replicaOf !== undefined) {
      copyFileSync(replicaOf.files.kek, fleet.files.kek);
      const added = await run(['hub', 'add-replica', '--dir', hubDir, ...databaseFlags]);
      if (added.code !== 0) throw new Error(`hub add-replica: ${added.stderr}`);
    } else {
      const made = await run(['hub', 'init', '--dir', hubDir, '--listen', `127.0.0.1:${port}`, ...databaseFlags]);
      if (made.code !== 0) throw new Error(`hub init: ${made.stderr}`);
    }
    await fleet.startHub();
    if (master !== null && replicaOf === undefined) await makeMaster(fleet, master);
  } catch (error) {
    await fleet.close();
    throw error;
  }
  return fleet;
}

/** Parses a join token. */
export function readToken(text: string): ReturnType<typeof parseJoinToken> {
  return parseJoinToken(text);
}

/** Returns the JSON log lines that the process has written to standard error so far. */
export function readLog(child: Child): readonly Readonly<Record<string, unknown>>[] {
  return child
    .stderr()
    .split('\n')
    .filter((line) => line.startsWith('{'))
    .map((line) => JSON.parse(line) as Record<string, unknown>);
}

/** Reads the hub's `hub-root.json`, which contains what a host needs to trust the hub. */
export function readHubRootFile(fleet: Fleet): HubRootFile {
  return parseHubRootFile(readFileSync(fleet.files.hubRoot));
}

async function makeMaster(fleet: Fleet, master: Uint8Array | undefined): Promise<void> {
  if (master === undefined) return void (await fleet.ask('POST', '/v1/secrets', { name: 'master' }));
  const made = await fleet.rollcall('secret', 'import', 'master', '--file', fleet.write('master', master));
  if (made.code !== 0) throw new Error(made.stderr);
}

async function exchangePlain(port: number): Promise<{ readonly text: string }> {
  const answer = await fetch(`http://127.0.0.1:${port}/metrics`);
  return { text: await answer.text() };
}
