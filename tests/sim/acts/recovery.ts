/** Operator commands and attacks that lead to recoveries and host key rotations. */
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { joinKey, joinProof, parseJoinToken } from '@rollcall/core/keys';
import { answerChallenge, generateHostKey, keyProofSubject } from '@rollcall/core/seal';
import {
  type Actor,
  approveRecovery,
  challengeHost,
  requestKeyRotation,
  retireRotation,
  startRotation,
} from '@rollcall/hub/parts';
import type { JoinBody, KeyProofBody } from '@rollcall/protocol';
import type { AgentMachine } from '../machines/agent-machine.ts';
import { Disk } from '../machines/disk.ts';
import { isOver } from '../machines/store-snapshot.ts';
import { pinnedKeyOf, pinOf } from '../reference-recovery.ts';
import type { World } from '../world.ts';
import type { Act } from './operator.ts';

const pinned = ({ snapshot }: World) => [...snapshot.pins.keys()];
const waiting = (world: World) => pinned(world).filter((host) => pinOf(world.snapshot, host)?.waiting);

export const recoveryActs = (operator: Actor): readonly Act[] => [
  {
    name: 'pin rotate',
    weight: (world) => (world.knobs.manyKeyProofs ? 3 : 0.2) * pinned(world).length,
    perform: (world, hub) =>
      requestKeyRotation(hub, world.dice.pick([...pinned(world), 'agent-404']), world.dice.chance(0.5), operator),
  },
  {
    name: 'host recover',
    weight: (world) => 10 * waiting(world).length + (world.knobs.manyKeyProofs ? pinned(world).length : 0),
    perform: (world, hub) => approveRecovery(hub, waiting(world)[0] ?? pinned(world)[0] ?? 'agent-404', operator),
  },
  {
    // Runs are too short for a host to sleep through a whole rotation. This has the same effect.
    name: 'rotation without waiting for hosts',
    weight: ({ snapshot, knobs }) =>
      knobs.manyKeyProofs && snapshot.rotations.every(isOver) ? 20 * snapshot.pins.size : 0,
    perform: async (world, hub) => {
      const { dice, snapshot, scheduler } = world;
      if (world.knobs.choices.clones ?? dice.chance(0.8))
        scheduler.after(0, 'a host is cloned', () => cloneHost(world));
      const exclude = [...snapshot.hosts.values()].filter(({ status }) => status !== 'removed').map(({ id }) => id);
      const reason = world.knobs.choices.masterReason ?? (dice.chance(0.3) ? 'leak' : 'planned');
      await startRotation(
        hub,
        { secret: 'master', reason, exclude, deadlineMs: hub.clock.now() + hub.settings.gracePeriodMs - 1 },
        operator,
      );
      await retireRotation(hub, 'master', { now: true, exclude }, operator);
    },
  },
];

/** Starts a second agent on a copy of a host's disk. */
export function cloneHost(world: World, original: AgentMachine = world.dice.pick([...world.agents.values()])): void {
  const name = `${original.host}~clone`;
  if (world.faultsStopped || original.name !== original.host || world.agents.has(name) || original.disk.isEmpty) return;
  world.exemptions.stolen.add(original.host);
  world.ledger.copied.add(original.host);
  world.addMachine(name, original.host, new Disk(original.disk.contents())).start();
  askForDowngrade(world, original);
}

/** An attacker who copied a disk proves its X-Wing key, and names an X25519 key as the next one. */
function askForDowngrade(world: World, { host, state }: AgentMachine): void {
  const { dice } = world;
  const { hub } = world.hub;
  const key = state?.durable.hostKeys[0];
  if (hub === undefined || key?.suite !== 'x-wing' || hub.registry.get(host)?.pinFingerprint !== key.public.fingerprint)
    return;
  const next = generateHostKey(dice.bytes, 'x25519').public;
  const counted = { counter: state?.durable.counter ?? 0, attempt: dice.bytes(16) };
  const { challenge } = challengeHost(hub, { host, purpose: 'continuity', suite: 'x-wing' }, key.public.bytes);
  const { answer } = answerChallenge(challenge, { host, hostKeys: [key], subject: keyProofSubject(counted, next) });
  world.coverage.note('a stolen key asked for a downgrade');
  for (const proven of [next.fingerprint, encodeBase64url(counted.attempt)])
    world.ledger.keyProofs.add(`${host} ${key.public.fingerprint} ${proven}`);
  send(
    world,
    '/v1/key-proof',
    { 'x-rollcall-host': host },
    {
      host,
      id: challenge.id,
      answer: encodeBase64url(answer),
      counter: counted.counter,
      attempt: encodeBase64url(counted.attempt),
      nextKey: next.published,
    },
  );
}

/** An attacker intercepts the rejoin token of a host that has an X-Wing pin, and presents an X25519 key. */
export function joinWithDowngrade(world: World, host: string, token: string): void {
  const { dice, hub } = world;
  if (hub.hub?.registry.get(host)?.pinSuite !== 'x-wing') return;
  const key = generateHostKey(dice.bytes, 'x25519').public;
  const instance = dice.bytes(16);
  const proof = joinProof(joinKey(parseJoinToken(token).secret), { host, hostPublicKey: key.bytes, instance });
  const body = { host, hostKey: key.published, instance: encodeBase64url(instance), proof: encodeBase64url(proof) };
  world.coverage.note('a stolen token asked for a downgrade');
  send(world, '/v1/join', {}, body);
}

/** An attacker with a bearer gets a real challenge, cannot open it, and guesses the answer. */
export function guessKeyProof(world: World, host: string, bearer: string): void {
  const {
    dice,
    hub: { hub },
  } = world;
  if (hub === undefined) return;
  const purpose = dice.pick(['recovery', 'continuity'] as const);
  const nextKey = generateHostKey(dice.bytes).public.published;
  const body = {
    host,
    id: challengeHost(hub, { host, purpose, suite: 'x-wing' }, pinnedKeyOf(world, host)).challenge.id,
    answer: encodeBase64url(dice.bytes(32)),
    counter: dice.below(3),
    attempt: encodeBase64url(dice.bytes(16)),
    ...(purpose === 'recovery' ? {} : { nextKey }),
  };
  world.coverage.note('an attacker guessed a key proof');
  send(world, '/v1/key-proof', { authorization: `Bearer ${bearer}`, 'x-rollcall-host': host }, body);
}

function send(
  world: World,
  path: string,
  headers: Readonly<Record<string, string>>,
  body: KeyProofBody | JoinBody,
): void {
  const request = { from: 'attacker', path, headers, tokens: [], body: utf8(JSON.stringify(body)) };
  world.scheduler.after(world.dice.below(50), 'request attacker', () => world.receive(request, () => undefined));
}
