/** A fleet with a shared token and three hosts. Each has a token file, and two have a listener. */
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RotationStatus, SecretRow } from '@rollcall/protocol';
import { askStatus } from './ask-status.ts';
import type { Child } from './child.ts';
import { createFleet, type Fleet, freePort } from './fleet.ts';

export const listening = ['a', 'b'] as const;
export const hosts = ['a', 'b', 'c'] as const;
export type HostName = (typeof hosts)[number];
export type VerifierName = 'hub' | (typeof listening)[number];
export const verifierNames: readonly VerifierName[] = ['hub', ...listening];

export interface TokenFleet {
  readonly fleet: Fleet;
  /** The value that the fleet had before Rollcall. */
  readonly first: string;
  /** The token to send, according to the host's token file. */
  readonly tokenToSend: (host: HostName) => string;
  /** The newest token that the host accepts. */
  readonly newest: (host: HostName) => string;
  /** Returns the HTTP status. Rejects if there is no response. */
  readonly ask: (verifier: VerifierName, token: string, as?: AskAs) => Promise<number>;
  readonly agent: (host: HostName) => Child;
  /** All agent processes, including those that have exited. */
  readonly agents: () => readonly Child[];
  /** Restarts an agent that has exited. */
  readonly startAgent: (host: HostName) => void;
  readonly rotation: () => Promise<RotationStatus>;
  readonly versions: () => Promise<SecretRow['versions']>;
  readonly start: (body?: object) => Promise<RotationStatus>;
  readonly advance: () => Promise<RotationStatus>;
  /** A timeout error includes the blockers. */
  readonly waitForPhase: (phase: RotationStatus['rotation']['phase']) => Promise<RotationStatus>;
  readonly waitUntilUnblocked: () => Promise<RotationStatus>;
}

export interface AskAs {
  readonly localAddress?: string;
  readonly userAgent?: string;
}

const LONG_WAIT = { withinMs: 60_000 };

export async function createTokenFleet(quietWindow: string): Promise<TokenFleet> {
  const fleet = await createFleet({ hubFlags: ['--heartbeat', '200ms', '--quiet-window', quietWindow] });
  try {
    return await setUpHosts(fleet);
  } catch (error) {
    await fleet.close();
    throw error;
  }
}

async function setUpHosts(fleet: Fleet): Promise<TokenFleet> {
  const started: Child[] = [];
  const running = new Map<HostName, Child>();
  const ports = new Map<string, number>([['hub', fleet.port]]);
  for (const host of listening) ports.set(host, await freePort());

  const run = (host: HostName, ...flags: readonly string[]) => {
    const port = ports.get(host);
    const listen = port === undefined ? [] : ['--listen', `127.0.0.1:${port}`];
    const child = fleet.startAgent(host, '--config', join(fleet.dir, `${host}.yaml`), ...listen, ...flags);
    running.set(host, child);
    started.push(child);
  };
  const read = (host: HostName, name: string) => readFileSync(join(fleet.dir, 'for-callers', host, name), 'utf8');
  const rotation = () => fleet.ask<RotationStatus>('GET', '/v1/rotations/fleet');

  const world: TokenFleet = {
    fleet,
    first: 'what-the-fleet-has-always-had',
    tokenToSend: (host) => read(host, 'send'),
    newest: (host) => {
      const { accept } = JSON.parse(read(host, 'tokens.json')) as { accept: { version: number; token: string }[] };
      return accept.reduce((newest, other) => (other.version > newest.version ? other : newest)).token;
    },
    ask: async (verifier, token, { localAddress, userAgent = 'test' } = {}) => {
      const path = verifier === 'hub' ? '/v1/whoami' : '/v1/echo';
      const headers = { 'X-Node-Token': token, 'User-Agent': userAgent };
      return askStatus({ port: ports.get(verifier), localAddress, path, headers });
    },
    agent: (host) => {
      const child = running.get(host);
      if (child === undefined) throw new Error(`${host} was not started`);
      return child;
    },
    agents: () => started,
    startAgent: (host) => run(host),
    rotation,
    versions: async () => (await fleet.ask<SecretRow>('GET', '/v1/secrets/fleet')).versions,
    start: (body = {}) => fleet.ask<RotationStatus>('POST', '/v1/rotations', { secret: 'fleet', ...body }),
    advance: () => fleet.ask<RotationStatus>('POST', '/v1/rotations/fleet/advance', {}),
    waitForPhase: (phase) =>
      untilStatus(fleet, rotation, `the rotation is ${phase}`, (status) => status.rotation.phase === phase),
    waitUntilUnblocked: () =>
      untilStatus(fleet, rotation, 'nothing blocks the phase', ({ blockers }) => blockers.length === 0),
  };

  mkdirSync(join(fleet.dir, 'for-callers'), { mode: 0o700 });
  for (const host of hosts) {
    const path = join(fleet.dir, 'for-callers', host);
    fleet.write(`${host}.yaml`, `token_files:\n  - name: callers\n    path: ${path}\n    secret: fleet\n`);
    const port = ports.get(host);
    const address = port === undefined ? {} : { address: `127.0.0.1:${port}` };
    run(host, '--join', fleet.write(`${host}.token`, await fleet.addHost(host, address)));
  }
  const file = fleet.write('shared-token', `${world.first}\n`);
  const imported = await fleet.rollcall('secret', 'import', 'fleet', '--file', file, '--used-by', ...hosts);
  if (imported.code !== 0) throw new Error(imported.stderr);
  await fleet.waitUntil(
    'every host has the token and every verifier accepts it',
    async () => {
      const asked = verifierNames.map((verifier) => world.ask(verifier, world.first));
      const statuses = await Promise.all(asked);
      return (
        statuses.every((status) => status === 200) && hosts.every((host) => world.tokenToSend(host) === world.first)
      );
    },
    LONG_WAIT,
  );
  await acceptNoService(fleet, 'fleet');
  return world;
}

/** For a fleet in which only Rollcall's own listeners check the token. Waits until the hub knows of a token file. */
export async function acceptNoService(fleet: Fleet, secret: string): Promise<void> {
  const body = { code: 'no_service', reason: 'only listeners check the token' };
  await fleet.waitUntil('the item is accepted', () => fleet.ask('POST', `/v1/secrets/${secret}/accept`, body), {
    refusals: ['item_unknown'],
  });
}

async function untilStatus(
  fleet: Fleet,
  rotation: () => Promise<RotationStatus>,
  what: string,
  matches: (status: RotationStatus) => boolean,
): Promise<RotationStatus> {
  let last: RotationStatus | undefined;
  const probe = async () => {
    last = await rotation();
    return matches(last) && last;
  };
  const story = () => `${JSON.stringify(last, null, 1)}\n${fleet.story()}`;
  return fleet.waitUntil(what, probe, { ...LONG_WAIT, story });
}
