/** A hub with the dashboard, and the hosts, callers and keys that its pages show. */

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { generateHostKey } from '@rollcall/core/seal';
import type { ListPinsAnswer, OperatorRole, RotationStatus } from '@rollcall/protocol';
import type { Child } from '../harness/child.ts';
import { exchange } from '../harness/exchange.ts';
import { createFleet, type Fleet, freePort } from '../harness/fleet.ts';
import { joinRawHost, random } from '../harness/raw-host.ts';
import { createRecorder } from '../harness/recorder.ts';
import { whileBlocked } from '../harness/wait-until.ts';

export const SECRET = 'fleet-token';
export const OLD_TOKEN = 'what-the-fleet-has-always-had';

export async function createDashboardFleet(quietWindow: string): Promise<Fleet> {
  const dashboard = `127.0.0.1:${await freePort()}`;
  return createFleet({ hubFlags: ['--heartbeat', '200ms', '--quiet-window', quietWindow, '--dashboard', dashboard] });
}

export async function signInLink(fleet: Fleet, role: OperatorRole): Promise<string> {
  return (await fleet.rollcall('dashboard', '--role', role, '--json')).json<{ url: string }>().url;
}

/** Starts an agent for each host, and gives them the shared token. */
export async function joinWithToken(fleet: Fleet, hosts: readonly string[]): Promise<Child[]> {
  const agents = await Promise.all(hosts.map(fleet.joinAgent));
  await importToken(fleet, hosts);
  return agents;
}

export async function importToken(fleet: Fleet, usedBy: readonly string[]): Promise<void> {
  const value = Buffer.from(OLD_TOKEN).toString('base64url');
  await fleet.ask('POST', '/v1/secrets', { name: SECRET, value, usedBy });
}

/** The allowed hours are days away, so that the hub does not start the rotation itself. */
export async function makeOverdue(fleet: Fleet): Promise<void> {
  const weekday = new Date(Date.now() + 3 * 86_400_000).toUTCString().slice(0, 3);
  const set = { owner: 'platform', every: '1s', allowedHours: [weekday] };
  await fleet.ask('POST', `/v1/secrets/${SECRET}/policy`, { set });
}

/** A forgotten job calls the hub. Returns the HTTP status. */
export async function callWithOldToken(fleet: Fleet, userAgent: string, localAddress = '127.0.0.1'): Promise<number> {
  const headers = [
    ['X-Node-Token', OLD_TOKEN],
    ['User-Agent', userAgent],
  ] as const;
  const request = { method: 'GET', path: '/v1/whoami', headers } as const;
  return (await exchange({ port: fleet.port, localAddress }, request, createRecorder())).status;
}

/** Writes the old token to a file that the agents search. */
export function leaveCopy(fleet: Fleet, fileName: string): void {
  mkdirSync(join(fleet.dir, 'searched'), { recursive: true });
  fleet.write(join('searched', fileName), `TOKEN=${OLD_TOKEN}\n`);
}

export function readRotation(fleet: Fleet): Promise<RotationStatus> {
  return fleet.ask('GET', `/v1/rotations/${SECRET}`);
}

export async function advanceTo(fleet: Fleet, phase: 'observe' | 'done'): Promise<void> {
  await fleet.waitUntil(
    `the rotation is in ${phase}`,
    async () => {
      const { rotation, blockers } = await readRotation(fleet);
      if (rotation.phase === phase) return true;
      if (blockers.length === 0) await fleet.ask('POST', `/v1/rotations/${SECRET}/advance`, { from: rotation.phase });
      return false;
    },
    whileBlocked,
  );
}

/** Joins a host that then publishes another key. Returns the fingerprint of that key. */
export async function changeKey(fleet: Fleet, id: string): Promise<string> {
  const host = await joinRawHost(fleet, id);
  host.restart();
  await host.heartbeat({ hostKey: generateHostKey(random), body: { startup: 'fresh' } });
  return fleet.waitUntil('the key is pending', async () => {
    const { pending } = await fleet.ask<ListPinsAnswer>('GET', '/v1/pins');
    return pending.find((change) => change.host === id)?.new;
  });
}
