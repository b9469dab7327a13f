/** After faults have stopped, token rotations must finish and every host must have its latest assignment. */
import { limits } from '@rollcall/core/limits';
import { ADOPTION_MS, createCleanupOperator } from './acts/cleanup-operator.ts';
import { supervise } from './acts/faults.ts';
import { repairListener } from './acts/token-operator.ts';
import { isCutOff } from './convergence.ts';
import { Violation } from './engine/scheduler.ts';
import { applies } from './exemptions.ts';
import type { AgentMachine } from './machines/agent-machine.ts';
import { runningOf, sidesOf } from './reference-phases.ts';
import { hasPinnedKey } from './reference-recovery.ts';
import { holds } from './token-ledger.ts';
import type { World } from './world.ts';

const CLEANUP_INTERVAL_MS = 5_000;
/** Heartbeat rounds for a rotation and its rollback: probes, one batch per host, proofs and disabling. */
const ROUNDS = 12;

/** Starts an operator who resumes paused rotations, fixes forgotten callers and advances phases. */
export function startTokenCleanup(world: World): void {
  const { tokens } = world;
  if (tokens === undefined) return;
  for (const machine of world.agents.values()) repairListener(machine);
  const cleanUp = createCleanupOperator(world, tokens);
  const next = () =>
    world.scheduler.after(CLEANUP_INTERVAL_MS, 'the cleanup operator', () => {
      // A clean stop may have been in progress when faults stopped.
      supervise(world);
      cleanUp();
      next();
    });
  next();
}

/** While its wall clock is unconfirmed, the hub may respond to a leaked version with 503. */
export function isTimeTrusted({ hub: { hub } }: World): boolean {
  return (hub?.clock.read().aheadMs ?? 1) <= 0;
}

export function tokenBoundMs({ tokens, knobs }: World): number {
  if (tokens === undefined) return 0;
  const roundMs =
    knobs.heartbeatMs * 1.1 + knobs.hubTimerLateMs + 4 * knobs.latencyMs + 8 * knobs.slowMs + CLEANUP_INTERVAL_MS;
  return (
    tokens.knobs.quietWindowMs +
    limits.freshMinMs +
    ROUNDS * roundMs +
    (tokens.knobs.hasFiles === true ? ADOPTION_MS : 0)
  );
}

/**
 * The tokens whose rotation must end: every host that uses the token takes part, or the rotation does not wait for it. A token that was
 * unassigned from a host does not count while the host still has it.
 */
export function expectedToEnd(world: World, expected: readonly AgentMachine[]): readonly string[] {
  const { snapshot } = world;
  const comes = new Set(expected.map(({ host }) => host));
  return [...snapshot.currentTokens.keys()].filter((secret) => {
    const excluded = runningOf(snapshot, secret)?.excluded ?? [];
    const wasReleased = [...world.agents.values()].some(
      ({ host, tokensToSend }) => tokensToSend.has(secret) && !holds(snapshot, secret, host),
    );
    // A rotation without active hosts has no evidence, so it waits.
    const isHeld = [...snapshot.hosts.values()].some(
      ({ id, status }) => status === 'active' && holds(snapshot, secret, id),
    );
    // Callers get their token from a host. If no host can receive the new one, the rotation must keep waiting for them.
    const areCallersStranded =
      ![...comes].some((host) => holds(snapshot, secret, host)) &&
      [...world.agents.values()].some(({ tokensToSend }) => tokensToSend.has(secret));
    if (wasReleased || !isHeld || areCallersStranded || isUsedByStrandedHost(world, secret)) return false;
    return [...snapshot.hosts.values()].every(
      ({ id, status }) =>
        status === 'removed' ||
        status === 'evicted' ||
        !holds(snapshot, secret, id) ||
        excluded.includes(id) ||
        (comes.has(id) && status === 'active'),
    );
  });
}

/**
 * A host without its pinned key cannot receive the new version, and its accepted heartbeats keep using the old one. So the quiet window
 * never ends, even if the host is excluded.
 */
function isUsedByStrandedHost(world: World, secret: string): boolean {
  const running = runningOf(world.snapshot, secret);
  if (running?.phase !== 'observe' && running?.phase !== 'reverting') return false;
  return [...world.agents.values()].some(
    (machine) =>
      world.snapshot.hosts.get(machine.host)?.status === 'active' &&
      machine.state?.failures === 0 &&
      machine.state.durable.assignments.get(secret)?.send === sidesOf(running).goes &&
      !hasPinnedKey(world, machine),
  );
}

/** Describes the first unmet condition, if there is one. */
export function findUnconvergedToken(
  world: World,
  ends: readonly string[],
  expected: readonly AgentMachine[],
): string | undefined {
  const { snapshot } = world;
  const able = expected.filter((machine) => !isCutOff(world, machine));
  for (const secret of ends) {
    const running = runningOf(snapshot, secret);
    // Check again, because a command that changed the participants may have been pending when faults stopped.
    if (running !== undefined && expectedToEnd(world, able).includes(secret))
      return `the rotation of ${secret} is stuck in ${running.phase}`;
  }
  for (const { host, state, name } of able)
    for (const secret of ends) {
      const wanted = snapshot.tokenAssignments.get(`${secret} ${host}`);
      if (wanted === undefined || !holds(snapshot, secret, host) || snapshot.hosts.get(host)?.status !== 'active')
        continue;
      const held = state?.durable.assignments.get(secret);
      if (held?.revision !== wanted.revision)
        return `${name} has revision ${held?.revision} of ${secret} instead of ${wanted.revision}`;
      if (Date.parse(held.issuedAt) !== wanted.issued_at)
        return `${name} has another assignment as revision ${wanted.revision} of ${secret}`;
      if (wanted.acked_revision !== wanted.revision)
        return `${name} has not proven revision ${wanted.revision} of ${secret}`;
    }
  return undefined;
}

export function assertTokensEnded(world: World, ends: readonly string[], expected: readonly AgentMachine[]): void {
  const lack = findUnconvergedToken(world, ends, expected);
  if (lack !== undefined) throw new Violation('liveness', lack);
  for (const secret of world.snapshot.currentTokens.keys()) {
    const hasEnded = ends.includes(secret) && runningOf(world.snapshot, secret) === undefined;
    applies(world, 'token convergence', hasEnded ? undefined : 'a host cannot follow');
  }
  if (ends.length > 0) world.coverage.note('the tokens of a fleet converged');
}
