/** Checks that no process keeps a version after its rotation has finished, or after the deadline of its leak. */
import { Violation } from '../engine/scheduler.ts';
import { applies } from '../exemptions.ts';
import type { Check } from '../invariants/invariant.ts';
import type { RotationRow } from '../machines/store-snapshot.ts';
import type { World } from '../world.ts';
import type { UnitHost } from './host.ts';
import type { Instance } from './instance.ts';

/** The agent has seen a new process by then, even if `systemctl` is slow. */
const SEEN_WITHIN_MS = 10_000;
/**
 * From the agent's news of a deadline to the stop of the process. A restart that is in progress finishes first, and that can
 * take a slow stop, systemd's start timeout and a rollback.
 */
const STOPPED_WITHIN_MS = 180_000;

/** Returns the check that a rotation disables or withdraws a version only when no process uses it. */
export function checkFinishedRotations(hosts: readonly UnitHost[]): Check {
  const sentAtMs = new WeakMap<Uint8Array, number>();
  /** By host: when it sent the last heartbeat that the hub has answered. */
  const reportedAtMs = new Map<string, number>();

  function checkPhase(world: World, rotation: RotationRow): void {
    const { secret, phase, deadline } = rotation;
    const isForward = phase === 'disable' || phase === 'done';
    if (!isForward && phase !== 'withdrawing' && phase !== 'rolled_back') return;
    if (phase === 'done' || phase === 'rolled_back') world.coverage.note(`units, ${rotation.reason}: ${phase}`);
    const isOverdue = deadline !== null && deadline <= world.hub.clock.now();
    const wanted = isForward ? rotation.to_version : rotation.from_version;
    const users = hosts.flatMap(({ instances }) => instances).filter(({ unit }) => unit.process?.versions.has(secret));
    for (const instance of users) {
      const version = instance.unit.process?.versions.get(secret);
      const isExcused = version !== wanted && hasJustLoadedRevertedFile(instance);
      // `checkLeakDeadlines` covers a version that an earlier leak has destroyed.
      const isLeftOver = world.snapshot.tokenVersions.get(`${secret} ${version}`)?.state === 'destroyed';
      const cause =
        isOverdue || isLeftOver ? 'past a deadline' : isExcused ? 'just started with a reverted file' : undefined;
      if (applies(world, 'end of a version', cause) && version !== wanted)
        throw new Violation(
          'end of a version',
          `${secret} enters ${phase} while ${instance.name} uses version ${version}`,
        );
    }
  }

  /** The hub cannot know of such a process before a later heartbeat, and never does if the agent has missed that content. */
  function hasJustLoadedRevertedFile({ host, unit: { process } }: Instance): boolean {
    if (process?.hasUnnoticedVersion) return true;
    return (
      process?.hasForeignVersion === true && process.loadedAtMs + SEEN_WITHIN_MS > (reportedAtMs.get(host.name) ?? 0)
    );
  }

  return {
    onRequest({ scheduler }, _machine, { path, body }) {
      if (path === '/v1/heartbeat' && body) sentAtMs.set(body, scheduler.nowMs);
    },
    onAnswered(_world, { request }, { status }) {
      const atMs = sentAtMs.get(request.body);
      if (status === 200 && atMs !== undefined) reportedAtMs.set(request.from, atMs);
    },
    onCommit(world, before, after) {
      for (const [secret, rotation] of after.tokenRotations) {
        const last = before.tokenRotations.get(secret);
        if (last?.id === rotation.id && last.phase !== rotation.phase) checkPhase(world, rotation);
      }
    },
  };
}

/** Returns the check that a leak's deadline stops every process with the leaked version, on each host that hears the hub. */
export function checkLeakDeadlines(hosts: readonly UnitHost[]): Check {
  /** By secret: the last leak whose deadline has passed. */
  const leaks = new Map<string, { readonly replacedBy: number; readonly heardAtMs: Map<string, number> }>();
  const lastAnswers = new Map<string, unknown>();

  function checkInstance(world: World, { name, host, unit: { process } }: Instance): void {
    for (const [secret, { replacedBy, heardAtMs }] of leaks) {
      const version = process?.versions.get(secret) ?? replacedBy;
      const sinceMs = heardAtMs.get(host.name);
      if (process === undefined || process.state === 'stopping' || version >= replacedBy || sinceMs === undefined)
        continue;
      if (world.scheduler.nowMs - Math.max(sinceMs, process.loadedAtMs) > STOPPED_WITHIN_MS)
        throw new Violation('leak deadline', `${name} still uses the leaked version ${version} of ${secret}`);
    }
  }

  return {
    onAgentState({ scheduler }, { name }, { lastAnswer, durable }) {
      if (lastAnswer === lastAnswers.get(name)) return;
      lastAnswers.set(name, lastAnswer);
      for (const [secret, { replacedBy, heardAtMs }] of leaks) {
        const isRevoked = durable.assignments.get(secret)?.accept.every(({ version }) => version >= replacedBy);
        if (isRevoked && !heardAtMs.has(name)) heardAtMs.set(name, scheduler.nowMs);
      }
    },
    onEveryStep(world) {
      for (const [secret, { reason, deadline, to_version: replacedBy }] of world.snapshot.tokenRotations)
        if (
          reason === 'leak' &&
          leaks.get(secret)?.replacedBy !== replacedBy &&
          (deadline ?? 0) <= world.hub.clock.now()
        )
          leaks.set(secret, { replacedBy, heardAtMs: new Map() });
      if (leaks.size === 0) return;
      for (const { name, machine, instances } of hosts) {
        // A new agent must hear the hub again.
        if (!machine.isUp) for (const { heardAtMs } of leaks.values()) heardAtMs.delete(name);
        for (const instance of instances) checkInstance(world, instance);
      }
    },
  };
}
