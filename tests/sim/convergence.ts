/**
 * The liveness check for the master key: which hosts must converge to the hub's state after the faults have stopped,
 * and by when. `converge` in `run.ts` calls it. `token-convergence.ts` does the same for shared tokens.
 *
 * A host authenticates with a bearer, which is a token derived from the master key. If its bearers have expired, it can
 * *recover*: it proves that it has the private key of its pin (the public key on record at the hub), and receives new
 * credentials. A host that can do neither needs an operator, so it does not have to converge.
 */
import { equalBytes } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { masterOf } from '@rollcall/hub/parts';
import { Violation } from './engine/scheduler.ts';
import { applies } from './exemptions.ts';
import type { AgentMachine } from './machines/agent-machine.ts';
import type { MasterVersionRow } from './machines/store-snapshot.ts';
import { referenceHeartbeatKey } from './reference-derivation.ts';
import { hasPinnedKey, mayRecover, pinOf } from './reference-recovery.ts';
import type { World } from './world.ts';

/** The number of stages that a rotation may still need: the canary hosts, all other hosts, and the disable phase. */
const BATCHES = 3;

/**
 * Returns how long the hosts may take to converge. It allows for the longest backoff, the timeouts of pending requests,
 * and three heartbeat intervals for each of `BATCHES`.
 */
export function boundMs(world: World): number {
  const { heartbeatMs, hubTimerLateMs, latencyMs, slowMs } = world.knobs;
  const intervalMs =
    heartbeatMs * 1.1 + limits.firstHeartbeatSpreadMs + 2 * hubTimerLateMs + 8 * latencyMs + 8 * slowMs;
  return limits.backoffMaxMs + limits.otherBearerMs + limits.answerTimeoutMs + 3 * BATCHES * intervalMs;
}

/**
 * Returns the machines that must converge. Each is the original machine of an active host, runs its agent, has its
 * pinned key and is not ahead of the hub. It also either has a bearer that stays valid, or may recover.
 */
export function expectedToConverge(world: World): readonly AgentMachine[] {
  return [...world.agents.values()].filter((machine) => machine.name === machine.host && canConverge(world, machine));
}

function canConverge(world: World, machine: AgentMachine): boolean {
  const { snapshot } = world;
  const row = snapshot.hosts.get(machine.host);
  const durable = readDurable(machine);
  if (row?.status !== 'active' || durable === undefined || isAheadOfHub(world, machine)) return false;
  // The row was replayed from before a ban, and the hub still enforces the ban.
  if (row.incarnation < world.ledger.lowestIncarnation(machine.host)) return false;
  if (!hasPinnedKey(world, machine)) return false;
  if (hasLastingBearer(world, machine, durable, row.incarnation)) return true;
  if (!canRecover(world, machine)) return false;
  dependsOnRecovery.add(machine);
  return true;
}

/** The machines that `canConverge` has accepted only because they may recover. */
const dependsOnRecovery = new WeakSet<AgentMachine>();

/**
 * Whether the host can recover without an operator. An agent starts a recovery only after the hub has refused its
 * bearer, so it needs a bearer to send.
 */
function canRecover(world: World, { host, state }: AgentMachine): boolean {
  const { snapshot } = world;
  const current = [...snapshot.masterVersions.values()].find((version) => version.state === 'current');
  const hasBearer = state?.durable.assignments.has('master') === true;
  return (
    hasBearer && !isRetired(world, current, Number.MAX_SAFE_INTEGER) && mayRecover(world, snapshot, host) === 'yes'
  );
}

/** Whether the agent has a bearer of this incarnation that stays valid for twice the time allowed for convergence. */
function hasLastingBearer(world: World, machine: AgentMachine, durable: HeldOnDisk, incarnation: number): boolean {
  const { snapshot } = world;
  const hubNowMs = world.hub.hub?.clock.now() ?? 0;
  const untilMs = hubNowMs + 2 * boundMs(world);
  return durable.held.some((bearer) => {
    const masterVersion = snapshot.masterVersions.get(bearer.version);
    const isLasting = staysLive(masterVersion, untilMs) && !isRetired(world, masterVersion, untilMs);
    return bearer.incarnation === incarnation && isLasting && isOf(masterVersion, machine.host, bearer);
  });
}

/**
 * Whether the agent's key was derived from this master key. Comparing version numbers is not enough, because a restored
 * hub may generate a different value for the same version.
 */
function isOf(
  masterVersion: MasterVersionRow | undefined,
  host: string,
  { incarnation, key }: HeldOnDisk['held'][number],
): boolean {
  return (
    masterVersion?.master !== undefined &&
    equalBytes(referenceHeartbeatKey(masterVersion.master, host, incarnation), key)
  );
}

/**
 * Whether the host has an assignment that is newer than the hub's, or differs from it under the same revision. This can
 * happen after a restore or a replayed row, and the host then refuses the hub's assignment.
 */
function isAheadOfHub({ snapshot }: World, machine: AgentMachine): boolean {
  const wanted = snapshot.assignments.get(machine.host);
  const held = machine.state?.durable.assignments.get('master');
  if (held === undefined) return false;
  if (wanted === undefined || held.epoch > wanted.epoch) return true;
  // Every revision of a later epoch is newer.
  if (held.epoch < wanted.epoch) return false;
  return held.revision > wanted.revision || (held.revision === wanted.revision && textOfSets(held) !== setsOf(wanted));
}

function setsOf({ accept, send }: { readonly accept: string; readonly send: number }): string {
  return `${accept} ${send}`;
}

function textOfSets({ accept, send }: { accept: readonly { version: number }[]; send: number }): string {
  return `${JSON.stringify(accept.map(({ version }) => version))} ${send}`;
}

/**
 * Whether this master key is missing, or expires by `untilMs` according to the ledger. The database is not enough,
 * because a restored database may list a master key that the hub has since disabled.
 */
function isRetired({ ledger }: World, masterVersion: MasterVersionRow | undefined, untilMs: number): boolean {
  return masterVersion?.master === undefined || ledger.endOf(masterVersion.master) <= untilMs;
}

/** Whether this version is still valid at `untilMs`, according to the database. */
function staysLive(masterVersion: MasterVersionRow | undefined, untilMs: number): boolean {
  if (masterVersion?.state === 'current') return true;
  return masterVersion?.state === 'previous' && (masterVersion.verify_until ?? 0) > untilMs;
}

/** Whether `assertConverged` would pass now. */
export function isConverged(world: World, expected: readonly AgentMachine[]): boolean {
  const isComplete = expected.every((machine) => whatIsMissing(world, machine) === undefined);
  return isComplete && !isStuckWithoutBlockers(world) && findCacheMismatch(world) === undefined;
}

/**
 * Throws a `Violation` of `liveness` if one of the `expected` machines has not converged or a rotation is stuck, and of
 * `no cached refusals` if the hub's cache differs from its database. Also counts the active hosts that were exempt.
 */
export function assertConverged(world: World, expected: readonly AgentMachine[]): void {
  for (const machine of expected) {
    const missing = whatIsMissing(world, machine);
    if (missing !== undefined) throw new Violation('liveness', `${machine.name} ${missing}`);
  }
  if (isStuckWithoutBlockers(world)) throw new Violation('liveness', 'a rotation is stuck without blockers');
  for (const machine of world.agents.values()) {
    if (machine.name !== machine.host || world.snapshot.hosts.get(machine.host)?.status !== 'active') continue;
    const isExpected = expected.includes(machine) && !isCutOff(world, machine);
    applies(world, 'convergence', isExpected ? undefined : whyUnexpected(world, machine));
  }
  if (expected.length > 0) world.coverage.note('a fleet converged');
  const wrong = findCacheMismatch(world);
  if (wrong !== undefined) throw new Violation('no cached refusals', wrong);
}

/** Returns why this machine did not have to converge, for the count of exemptions. */
function whyUnexpected(world: World, machine: AgentMachine): string {
  if (machine.state === undefined) return 'not running';
  if (!hasPinnedKey(world, machine)) return 'key not pinned';
  if (isAheadOfHub(world, machine)) return 'ahead of the hub';
  return canConverge(world, machine) ? 'able only later' : 'no lasting bearer';
}

/**
 * Describes the first host for which the hub's cache differs from its database, or returns `undefined` if there is
 * none. The two must match once the fleet is idle.
 */
function findCacheMismatch({ hub: { hub }, snapshot, ledger }: World): string | undefined {
  for (const entry of hub?.registry.entries() ?? []) {
    const row = snapshot.hosts.get(entry.id);
    const wanted = snapshot.assignments.get(entry.id);
    const master = masterOf(entry);
    const isBanned = row?.status === 'active' && row.incarnation < ledger.lowestIncarnation(entry.id);
    // The trust record keeps a newer key than a replayed row has.
    const hasNewerKey =
      ledger.putBack.has(entry.id) && (entry.proofs.generation ?? 0) > (pinOf(snapshot, entry.id)?.generation ?? 0);
    const held = [
      isBanned ? row.status : entry.status,
      entry.incarnation,
      hasNewerKey ? snapshot.pins.get(entry.id) : entry.pinFingerprint,
      master?.revision,
      master?.ackedRevision,
    ].join();
    const stored = [
      row?.status,
      row?.incarnation,
      snapshot.pins.get(entry.id) ?? '',
      wanted?.revision,
      wanted?.acked_revision,
    ].join();
    if (held !== stored) return `${entry.id} is ${held} in the cache, but ${stored} in the database`;
  }
  return undefined;
}

/**
 * Whether the newest rotation is still in `accept` or `switch` although nothing blocks it: it is not paused, and every
 * host has proven the new version or is removed, evicted or excluded.
 */
function isStuckWithoutBlockers({ snapshot }: World): boolean {
  const rotation = snapshot.rotations.at(-1);
  if (rotation === undefined || rotation.paused_because !== null) return false;
  if (rotation.phase !== 'accept' && rotation.phase !== 'switch') return false;
  return [...snapshot.hosts.values()].every(
    ({ id, status, proven_version }) =>
      status === 'removed' ||
      status === 'evicted' ||
      rotation.excluded.includes(id) ||
      (proven_version ?? 0) >= rotation.to_version,
  );
}

/**
 * Whether the host needs an operator, and therefore does not have to converge. That is so in three cases:
 * - A copy of the host or an attacker has replaced its pin.
 * - The host depended on a recovery, and may no longer recover.
 * - The host may not recover, and all its versions have expired because an operator excluded it, or set a very short
 *   deadline after a leak.
 */
export function isCutOff(world: World, machine: AgentMachine): boolean {
  const { snapshot, hub } = world;
  // A copy, or an attacker with a stolen join token, may replace the pin after faults have stopped.
  const hasRival = world.ledger.copied.has(machine.host) || world.agents.has(`${machine.host}~attacker`);
  if (hasRival && machine.state !== undefined && !hasPinnedKey(world, machine)) return true;
  if (canRecover(world, machine)) return false;
  if (dependsOnRecovery.has(machine)) return true;
  const held = new Set(readDurable(machine)?.held.map(({ version }) => version));
  const isExcluded = snapshot.rotations.some(({ excluded }) => excluded.includes(machine.host));
  const isShort = snapshot.rotations.some(({ reason, from_version, started_at }) => {
    const untilMs = snapshot.masterVersions.get(from_version)?.verify_until ?? 0;
    return reason === 'leak' && held.has(from_version) && untilMs - started_at < boundMs(world);
  });
  if (!isExcluded && !isShort) return false;
  const nowMs = hub.hub?.clock.now() ?? 0;
  return [...held].every((version) => !staysLive(snapshot.masterVersions.get(version), nowMs));
}

/** Describes why the machine has not converged. Returns `undefined` if it has converged, or no longer has to. */
function whatIsMissing(world: World, machine: AgentMachine): string | undefined {
  const { snapshot } = world;
  const row = snapshot.hosts.get(machine.host);
  const wanted = snapshot.assignments.get(machine.host);
  const held = machine.state?.durable.assignments.get('master');
  // A command that suspends, removes or excludes the host may have been pending when faults stopped.
  if (row?.status !== 'active' || isCutOff(world, machine)) return undefined;
  if (!machine.isUp) return `does not run: ${machine.ended}`;
  const spki = world.hubKeys.spki ?? new Uint8Array();
  if (!machine.state?.durable.knownSpki.some((known) => equalBytes(known, spki))) return 'does not trust the hub';
  const entry = world.hub.hub?.registry.get(machine.host);
  const mayRotate =
    entry !== undefined &&
    entry.pinTrustSource !== 'first-use' &&
    !entry.proofs.isFrozen &&
    world.hub.hub?.trust.problem === null;
  if (mayRotate && entry.pinSuite === 'x25519' && hasPinnedKey(world, machine)) return 'still has an X25519 pin';
  if (wanted === undefined) return 'has no assignment';
  if (held?.revision !== wanted.revision) return `has revision ${held?.revision} instead of ${wanted.revision}`;
  if (wanted.acked_revision !== wanted.revision) return `has not proven revision ${wanted.revision}`;
  const current = [...snapshot.masterVersions.values()].find(({ state }) => state === 'current')?.version;
  if (row.proven_version !== current && wanted.send === current) return `has not proven version ${current}`;
  return undefined;
}

/** The heartbeat keys in an agent's stored state, one for each version of the master key that it accepts. */
interface HeldOnDisk {
  readonly held: readonly { readonly version: number; readonly incarnation: number; readonly key: Uint8Array }[];
}

/** Returns the heartbeat keys that the agent has stored, or `undefined` if the agent is not running. */
function readDurable(machine: AgentMachine): HeldOnDisk | undefined {
  const durable = machine.state?.durable;
  if (durable === undefined) return undefined;
  const accept = durable.assignments.get('master')?.accept ?? [];
  const held = accept.flatMap(({ version, value }) => {
    const key = 'keys' in value ? value.keys['heartbeat'] : undefined;
    return key === undefined || !('incarnation' in value)
      ? []
      : [{ version, incarnation: value.incarnation, key: key.reveal() }];
  });
  return { held };
}
