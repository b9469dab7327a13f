/** Attackers, one kind per run. Each uses what it has stolen, and the checks verify that it gains nothing more. */

import { encodeBase64url } from '@rollcall/core/bytes';
import { generateHostKey, suiteOf } from '@rollcall/core/seal';
import type { HeartbeatBody } from '@rollcall/protocol';
import type { AttackerKind } from '../knobs.ts';
import { Disk } from '../machines/disk.ts';
import type { Request } from '../machines/exchange.ts';
import type { HostRow } from '../machines/store-snapshot.ts';
import type { World } from '../world.ts';
import { guessKeyProof } from './recovery.ts';
import { tamper } from './tamper.ts';

export function actAsAttacker(world: World, kind: AttackerKind = world.knobs.attacker): void {
  world.coverage.note(`attacker with ${kind}`);
  attackers[kind](world);
}

const attackers: Readonly<Record<AttackerKind, (world: World) => void>> = {
  master: heartbeatWithMaster,
  bearer: heartbeatWithBearer,
  recording: replay,
  network: impersonateHub,
  disk: runCopiedDisk,
  token: restartStolenAgents,
  database: tamper,
};

/** Sends the bearer of any host, for any known version, in the current or the previous incarnation. */
function heartbeatWithMaster(world: World): void {
  const { dice, ledger, snapshot } = world;
  const hosts = [...snapshot.hosts.values()];
  if (hosts.length === 0 || ledger.masters.size === 0) return;
  // Prefer hosts with an unconfirmed assignment, where a false confirmation would do harm.
  const moving = hosts.filter(({ id }) => {
    const wanted = snapshot.assignments.get(id);
    return wanted !== undefined && wanted.acked_revision < wanted.revision;
  });
  const host = dice.pick(moving.length > 0 && dice.chance(0.7) ? moving : hosts);
  const incarnation = Math.max(1, host.incarnation - (dice.chance(0.2) ? 1 : 0));
  sendMasterBearer(world, { id: host.id, incarnation }, dice.pick([...ledger.masters.values()]));
}

/** Sends a heartbeat with the bearer that is derived from this master key. */
export function sendMasterBearer(
  world: World,
  { id, incarnation }: Pick<HostRow, 'id' | 'incarnation'>,
  master: { readonly version: number; readonly bytes: Uint8Array },
): void {
  world.exemptions.stolen.add(id);
  heartbeat(world, id, world.ledger.bearerOf(master, id, incarnation));
}

/** Reuses the bearer of a recorded heartbeat. */
function heartbeatWithBearer(world: World): void {
  const heartbeats = world.network.recordedRequests.filter(({ path }) => path === '/v1/heartbeat');
  if (heartbeats.length === 0) return;
  const { headers } = world.dice.pick(heartbeats);
  const host = headers['x-rollcall-host'] ?? '';
  world.exemptions.stolen.add(host);
  heartbeat(world, host, (headers['authorization'] ?? '').slice('Bearer '.length));
}

function replay(world: World): void {
  const { recordedRequests } = world.network;
  if (recordedRequests.length === 0) return;
  const request = world.dice.pick(recordedRequests);
  send(world, { ...request, from: 'attacker' });
}

/** Impersonates the hub to one host for a while. */
function impersonateHub(world: World): void {
  const machine = world.dice.pick([...world.agents.keys()]);
  world.network.impostors.add(machine);
  world.scheduler.after(world.dice.below(60_000), 'the attacker goes away', () =>
    world.network.impostors.delete(machine),
  );
}

/** The first call copies the disk of a host. A later call starts a second agent on the copy. */
function runCopiedDisk(world: World): void {
  const { dice } = world;
  const original = dice.pick([...world.agents.values()]);
  const name = `${original.host}~attacker`;
  const kept = world.keptDisks.get(name);
  if (kept === undefined) {
    if (!original.disk.isEmpty) world.keptDisks.set(name, original.disk.contents());
    return;
  }
  if (world.agents.has(name)) return;
  world.exemptions.stolen.add(original.host);
  world.ledger.copied.add(original.host);
  world.addMachine(name, original.host, new Disk(kept)).start();
}

/** Intercepts a join token and redeems it on another machine, before or after the real host. */
export function stealToken(world: World, host: string, text: string): void {
  const { dice, knobs, scheduler, coverage } = world;
  if (knobs.attacker !== 'token' || knobs.attackerEveryMs === 0 || !dice.chance(0.5)) return;
  coverage.note('a token was stolen');
  world.exemptions.stolen.add(host);
  const name = `${host}~attacker`;
  const machine = world.agents.get(name) ?? world.addMachine(name, host);
  machine.replaceDisk(new Disk());
  machine.tokenText = text;
  if (dice.chance(0.7)) machine.start();
  else scheduler.after(dice.below(30_000), 'a stolen token is used', () => machine.start());
}

/** Restarts the agents that joined with stolen tokens. */
function restartStolenAgents({ agents, faultsStopped }: World): void {
  for (const machine of agents.values()) if (machine.name.endsWith('~attacker') && !faultsStopped) machine.start();
}

/** Sends a heartbeat with the attacker's own host key and made-up claims. */
function heartbeat(world: World, host: string, bearer: string): void {
  const { dice, snapshot } = world;
  if (dice.chance(0.1)) guessKeyProof(world, host, bearer);
  const wanted = snapshot.assignments.get(host);
  // Only a valid X-Wing key can replace a pin. The others stop at the parser or at the check for a downgrade.
  const key = dice.chance(0.7) ? generateHostKey(dice.bytes).public.bytes : dice.bytes(dice.pick([31, 32, 32, 1_216]));
  const others = [...snapshot.hosts.keys()].filter((id) => id !== host);
  const body: HeartbeatBody = {
    ...(others.length > 0 && dice.chance(0.2) ? { host: dice.pick(others) } : {}),
    instance: encodeBase64url(dice.bytes(16)),
    seq: dice.below(1_000_000),
    hostKey: { suite: suiteOf(key), public: encodeBase64url(key) },
    held: { master: { epoch: wanted?.epoch ?? 1, revision: (wanted?.revision ?? 0) + dice.below(2) } },
    refused: dice.chance(0.3) ? [{ secret: 'master', reason: 'delivery_unopenable' }] : [],
    agent: { version: '9.9.9' },
    startup: 'restored',
    sentAt: '2026-03-01T12:00:00Z',
  };
  send(world, {
    from: 'attacker',
    path: '/v1/heartbeat',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${bearer}`, 'x-rollcall-host': host },
    tokens: [],
    body: new TextEncoder().encode(JSON.stringify(body)),
  });
}

function send(world: World, request: Request): void {
  world.scheduler.after(world.dice.below(50), 'request attacker', () => world.receive(request, () => undefined));
}
