/**
 * The simulated operator who manages shared tokens: creates them, changes their participants, and runs and rolls back
 * their rotations. Most commands are plausible in the current state, but some are wrong or concurrent. The list of acts
 * also includes restarts and a broken listener.
 *
 * The *forgotten caller* is a program with its own copy of the token, which no agent updates. It keeps sending the old
 * version, and so blocks a rotation, until the operator *repoints* it by giving it the current version.
 */

import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { GROWING_BATCH } from '@rollcall/core/rotation';
import {
  acceptUnverified,
  changeParticipants,
  createSecret,
  destroyDisabledVersion,
  enableVersion,
  endEnabledVersion,
  type Hub,
} from '@rollcall/hub/parts';
import { isOver, type RotationRow } from '../machines/store-snapshot.ts';
import { enabledOf } from '../reference-phases.ts';
import { isWanted } from '../scripts/script.ts';
import { tokenToSend } from '../token-ledger.ts';
import type { TokenWorld } from '../token-world.ts';
import type { World } from '../world.ts';
import { call } from './callers.ts';
import { if_, operator, perform, registered, unpinned } from './operator.ts';
import { ADOPT, adoptFromOneOf, isAdoptionUnderway } from './restores.ts';
import * as rotations from './rotations.ts';

interface TokenAct {
  readonly name: string;
  readonly weight: (at: At) => number;
  readonly perform: (at: At, hub: Hub) => Promise<unknown>;
}

/** The context of a command: the secret that it applies to, and that secret's unfinished rotation, if any. */
interface At {
  readonly world: World;
  readonly tokens: TokenWorld;
  readonly secret: string;
  readonly running: RotationRow | undefined;
}

/**
 * Starts one random command, and sometimes two concurrently. With `wanted`, starts that command if its weight is
 * currently above zero, and otherwise does nothing.
 */
export function actAsTokenOperator(world: World, tokens: TokenWorld, wanted?: string): void {
  const times = tokens.dice.chance(0.2) ? 2 : 1;
  let act: TokenAct | undefined;
  for (let time = 0; time < times; time += 1) {
    const at = contextOf(world, tokens);
    if (time === 0 || tokens.dice.chance(0.5))
      act = tokens.dice.weigh(acts, ({ name, weight }) => if_(isWanted(name, wanted), weight(at)));
    const chosen = act;
    if (chosen === undefined) continue;
    if (time > 0) world.coverage.note('two operators of a token acted at once');
    perform(world, { name: chosen.name, weight: () => 1, perform: (_world, hub) => chosen.perform(at, hub) });
  }
}

/** Creates the first shared token and its callers, often including a forgotten one. */
export async function beginTokens(world: World, tokens: TokenWorld, hub: Hub): Promise<void> {
  const [secret = 'api'] = tokens.knobs.secrets;
  const value = tokens.knobs.imports
    ? { value: encodeBase64url(utf8(`the-token-of-years-${tokens.dice.below(1e9)}`)) }
    : {};
  const participants = tokens.dice.chance(0.7) ? ['all'] : registered(world);
  await createSecret(hub, { name: secret, ...value, usedBy: [...participants, ...declared(tokens)] }, operator);
  tokens.callers.push(
    { name: 'cron', secret, tokenHost: 'agent-1', text: undefined },
    { name: 'deploy', secret, tokenHost: 'agent-2', text: undefined },
  );
  const text = world.snapshot.tokenVersions.get(`${secret} 1`)?.text;
  if (tokens.dice.chance(0.6)) tokens.callers.push({ name: 'forgotten', secret, tokenHost: undefined, text });
}

/**
 * Returns the callers to declare as participants of the first token: `cron` in half of the runs, and otherwise none.
 */
function declared({ dice }: TokenWorld): readonly string[] {
  return dice.chance(0.5) ? ['caller:cron'] : [];
}

/** Returns the context for a command on `secret`, which by default is a random one of the run's shared tokens. */
export function contextOf(
  world: World,
  tokens: TokenWorld,
  secret: string = tokens.dice.pick(tokens.knobs.secrets),
): At {
  const newest = world.snapshot.tokenRotations.get(secret);
  return { world, tokens, secret, running: newest === undefined || isOver(newest) ? undefined : newest };
}

function disabledOf({ snapshot }: World, secret: string): readonly number[] {
  const rows = [...snapshot.tokenVersions.values()];
  return rows.flatMap((row) => (row.secret === secret && row.state === 'disabled' ? [row.version] : []));
}

/** Returns the hosts that use an assignment of this secret that a restore has removed from the hub's database. */
function hostsAhead({ world, tokens, secret }: At): readonly string[] {
  return registered(world).filter((host) =>
    tokens.ledger.lost.isLost(host, world.agents.get(host)?.applied.get(secret)),
  );
}

/**
 * A factor for the probability of leaks and deadlines. It is lower in runs with a planned restore (`hasFiles`), because
 * a deadline cancels the guarantee for hosts whose assignments the restore has lost.
 */
const urgency = ({ knobs }: TokenWorld): number => (knobs.hasFiles === true ? 0.2 : 1);

const ifRunning = ({ running }: At, weight: number) => if_(running !== undefined, weight);

const acts: readonly TokenAct[] = [
  {
    name: 'token create',
    weight: ({ world, secret }) => if_(!world.snapshot.currentTokens.has(secret), 3) + 0.1,
    perform: ({ world, tokens, secret }, hub) => {
      const some = registered(world).filter(() => tokens.dice.chance(0.7));
      return createSecret(hub, { name: secret, usedBy: tokens.dice.chance(0.5) ? ['all'] : some }, operator);
    },
  },
  {
    name: 'token participants',
    weight: () => 0.8,
    perform: ({ world, tokens, secret }, hub) => {
      const participant = tokens.dice.pick([...registered(world), 'all', 'caller:deploy', 'agent-404']);
      const change = tokens.dice.chance(0.6) ? { add: [participant] } : { remove: [participant] };
      return changeParticipants(hub, secret, change, operator);
    },
  },
  {
    name: 'token rotation start',
    weight: (at) => if_(at.running === undefined, 6) + 0.2,
    perform: ({ world, tokens, secret }, hub) => {
      const { dice } = tokens;
      const { choices } = world.knobs;
      const reason = choices.reason ?? (dice.chance(0.25 * urgency(tokens)) ? 'leak' : 'planned');
      const ends = hub.clock.now() + world.knobs.heartbeatMs * dice.between(1, 24);
      const exclude = dice.chance(0.5) ? unpinned(world) : [];
      const auto = choices.auto ?? dice.pick(['off', 'to_disable', 'to_disable', 'all'] as const);
      const deadlineMs = reason === 'leak' ? ends : null;
      return rotations.start(
        hub,
        { secret, reason, exclude, deadlineMs, auto, batch: dice.pick([GROWING_BATCH, 1, 2, 3]) },
        operator,
      );
    },
  },
  {
    name: 'token leak during a rotation',
    weight: ({ running, tokens }) =>
      if_(running !== undefined, running?.phase === 'reverting' ? 3 : 0.5) * urgency(tokens),
    perform: async ({ world, tokens: { dice }, secret, running }, hub) => {
      const deadlineMs = hub.clock.now() + world.knobs.heartbeatMs * dice.between(8, 48);
      const input = { secret, reason: 'leak', deadlineMs } as const;
      const { supersedes } = await rotations.startExcludingStranded(hub, input, operator);
      if (supersedes !== null) world.coverage.note(`a leak superseded a rotation in ${running?.phase}`);
    },
  },
  {
    name: 'token rotation advance',
    weight: (at) => ifRunning(at, 6),
    perform: ({ tokens, secret, running }, hub) => {
      const wrong = tokens.dice.pick(['accept', 'switch', 'observe', 'disable'] as const);
      const seen = tokens.dice.chance(0.8) ? (running?.phase as typeof wrong | undefined) : wrong;
      return rotations.advance(hub, secret, seen, operator);
    },
  },
  {
    name: 'token rotation rollback',
    weight: ({ running }) => if_(running !== undefined, running?.phase === 'accept' ? 0.8 : 3),
    perform: ({ secret }, hub) => rotations.rollBack(hub, secret, 'it was too early', operator),
  },
  {
    name: 'token rotation undo',
    weight: ({ world, secret }) => if_(world.snapshot.tokenRotations.get(secret)?.phase === 'done', 16),
    perform: ({ secret }, hub) => rotations.rollBack(hub, secret, 'a server lacks the new version', operator),
  },
  {
    name: ADOPT,
    weight: (at) => if_(hostsAhead(at).length > 0, 8),
    perform: (at, hub) => adoptFromOneOf(at.world, hub, at.secret, hostsAhead(at)),
  },
  {
    name: 'token rotation accept',
    weight: () => 1,
    perform: ({ tokens, secret }, hub) => {
      const code = tokens.dice.pick(['no_service', 'caller_unseen', 'coverage_unknown']);
      tokens.accepted.add(`${secret} ${code}`);
      return acceptUnverified(hub, secret, { code, reason: 'we have checked it' }, operator);
    },
  },
  {
    name: 'token rotation pause',
    weight: (at) => ifRunning(at, 0.3),
    perform: ({ secret }, hub) => rotations.pause(hub, secret, 'to look at it', operator),
  },
  {
    name: 'token rotation resume',
    weight: ({ running }) => if_(typeof running?.paused_because === 'string', 6),
    perform: ({ secret }, hub) => rotations.resume(hub, secret, operator),
  },
  {
    name: 'token rotation exclude',
    weight: (at) => ifRunning(at, 0.3),
    perform: ({ world, tokens, secret }, hub) =>
      rotations.exclude(
        hub,
        secret,
        { exclude: [tokens.dice.pick(registered(world))], reason: 'it is in repair' },
        operator,
      ),
  },
  {
    name: 'token rotation set-deadline',
    weight: (at) => ifRunning(at, 1.5 * urgency(at.tokens)),
    perform: ({ world, tokens, secret }, hub) => {
      const untilMs = hub.clock.now() + tokens.dice.between(-1_000, 4 * world.knobs.heartbeatMs);
      const exclude = tokens.dice.chance(0.5) ? [...registered(world), 'caller:cron'] : [];
      return rotations.setDeadline(hub, secret, { untilMs, exclude }, operator);
    },
  },
  {
    name: 'token enable',
    weight: ({ world, secret, running }) =>
      if_(running === undefined && disabledOf(world, secret).length > 0, 12) + 0.1,
    perform: async ({ world, tokens, secret }, hub) => {
      const version = tokens.dice.pick([...disabledOf(world, secret), 1]);
      const forMs = world.knobs.heartbeatMs * tokens.dice.between(1, 12);
      await enableVersion(hub, secret, { version, forMs }, operator);
      const text = world.snapshot.tokenVersions.get(`${secret} ${version}`)?.text;
      const retry = () => call(world, tokens, { name: 'forgotten', secret, tokenHost: undefined, text });
      for (const afterMs of [0, forMs / 2, forMs]) world.scheduler.after(afterMs, 'a refused caller retries', retry);
    },
  },
  {
    name: 'token disable',
    weight: ({ world, secret }) =>
      if_(enabledOf(world.snapshot, secret) !== undefined && !isAdoptionUnderway(world, secret), 40),
    perform: ({ world, secret }, hub) =>
      endEnabledVersion(hub, secret, enabledOf(world.snapshot, secret)?.version ?? 1, operator),
  },
  {
    name: 'token destroy',
    weight: ({ world, secret }) => if_(disabledOf(world, secret).length > 0, 4),
    perform: ({ world, tokens, secret }, hub) => {
      // A concurrent operator may have destroyed the last disabled version.
      const disabled = disabledOf(world, secret);
      return destroyDisabledVersion(hub, secret, disabled.length > 0 ? tokens.dice.pick(disabled) : 1, operator);
    },
  },
  {
    // Models an operator who has learned from the rotation's blockers which caller still sends the old version.
    name: 'repoint the forgotten caller',
    weight: () => 1,
    perform: async ({ world, tokens }) => repoint(world, tokens),
  },
  {
    name: 'restart a host',
    weight: () => 1.5,
    perform: async ({ world, tokens }) => {
      const machine = tokens.dice.pick([...world.agents.values()]);
      if (tokens.dice.chance(0.5)) machine.crash();
      else if (machine.stop()) world.coverage.note('a host was stopped cleanly');
    },
  },
  {
    name: 'restart the hub',
    weight: () => 0.7,
    perform: async ({ world }) => {
      // Stop the hub from an event outside its process, because this task belongs to that process and is killed with
      // it.
      world.scheduler.after(0, 'the hub is stopped', () => {
        if (world.hub.stop()) world.coverage.note('the hub was stopped cleanly');
      });
    },
  },
  {
    name: 'a listener accepts every token',
    weight: () => 0.8,
    perform: async ({ world, tokens }) => {
      const machine = tokens.dice.pick(
        [...world.agents.values()].filter(({ listens }) => listens).concat([...world.agents.values()].slice(0, 1)),
      );
      machine.place.acceptsAnything = true;
      world.scheduler.after(tokens.dice.between(5_000, 60_000), 'a listener is repaired', () =>
        repairListener(machine),
      );
    },
  },
];

/** Gives each caller that has its own copy of a token the version that an active host currently sends. */
export function repoint(world: World, tokens: TokenWorld): void {
  for (const caller of tokens.callers) {
    if (caller.tokenHost !== undefined) continue;
    const active = [...world.snapshot.hosts.values()].filter(({ status }) => status === 'active').map(({ id }) => id);
    const tokensToSend = [...hostsOf(world, tokens, caller.secret), ...active].map((id) =>
      tokenToSend(world.agents.get(id), caller.secret),
    );
    caller.text = tokensToSend.find((text) => text !== undefined) ?? caller.text;
  }
}

/**
 * Moves each caller whose host is no longer active, or no longer covered by the containment guarantee, to a host that
 * is both. If there is no such host, the caller has no token until `repoint` gives it a copy.
 */
export function moveCallers(world: World, tokens: TokenWorld): void {
  for (const [index, caller] of tokens.callers.entries()) {
    const hosts = hostsOf(world, tokens, caller.secret);
    if (caller.tokenHost !== undefined && !hosts.includes(caller.tokenHost))
      tokens.callers[index] = { ...caller, tokenHost: hosts[0], text: undefined };
  }
}

/** Returns the active hosts that the containment guarantee covers for this secret. */
function hostsOf({ snapshot }: World, { ledger }: TokenWorld, secret: string): readonly string[] {
  return [...snapshot.hosts.values()].flatMap(({ id, status }) =>
    status === 'active' && ledger.isCovered(secret, id) ? [id] : [],
  );
}

/**
 * Repairs a listener that accepts every token, and leaves any other listener alone. The repair stands for an upgrade of
 * the agent, so it restarts a running agent.
 */
export function repairListener(machine: World['agents'] extends ReadonlyMap<string, infer M> ? M : never): void {
  if (!machine.place.acceptsAnything) return;
  machine.place.acceptsAnything = false;
  if (machine.isUp) {
    machine.crash();
    machine.start();
  }
}
