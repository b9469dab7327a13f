/**
 * Probes the verifiers of a shared token during a rotation. A probe sends both versions to a verifier, to see which
 * ones it accepts, and then a random token as a control, which must be rejected. The hub probes its own listener,
 * declared verifier URLs, and the listeners of reachable hosts. Agents probe everything else and report the results.
 *
 * The hub's probe job runs this code. The results are kept only in memory.
 */

import { decodeUtf8 } from '@rollcall/core/bytes';
import { isRollcallError } from '@rollcall/core/errors';
import { dateRefusal } from '@rollcall/core/internal/phase-evidence';
import { isReenabling } from '@rollcall/core/internal/reopen';
import { mayReturn } from '@rollcall/core/internal/return-hosts';
import { encodeToken, verifierId } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Participant, Phase, Probe, Rotation } from '@rollcall/core/rotation';
import { isDrop } from '@rollcall/core/seal';
import { hubActor } from '../../audit/audit.ts';
import { transact } from '../../database/transaction.ts';
import type { Basics, Using } from '../../hub.ts';
import { assignmentOf } from '../assignments/assignment-entries.ts';
import type { AssignmentRecord } from '../assignments/assignments.ts';
import { lostSwitchOf } from '../assignments/hosts-ahead.ts';
import { readMembership } from '../assignments/participants.ts';
import { REPLICA } from '../evidence/evidence.ts';
import type { HostReport } from '../evidence/host-reports.ts';
import { recordRotation } from '../rotation/write.ts';
import { undecidedOf } from '../versions/accepted-versions.ts';
import { listVersions } from '../versions/secrets.ts';
import { listVerifiers } from './verifiers.ts';

/** The phases that finish only after probes have passed. */
const probedPhases: ReadonlySet<Phase> = new Set(['accept', 'disable', 'withdrawing']);

function awaitsProbes({ secrets }: Using<'evidence'>, rotation: Rotation): boolean {
  return probedPhases.has(rotation.phase) || isReenabling(rotation, secrets.stateOf(rotation.secret).current);
}

/**
 * Runs the probes that are due for a rotation, and records their results. Passed probes are not repeated, and failed
 * ones are retried with backoff. One call starts new probes only for `limits.probeTimeoutMs`, so that unresponsive
 * verifiers delay the rotations of other secrets only briefly.
 *
 * While a refusal would return hosts to the old version (see `mayReturn`), the hub probes only the verifier URLs. It
 * does so repeatedly, as agents do for their services.
 */
export async function probeVerifiers(hub: Using<'evidence'>, rotation: Rotation, signal: AbortSignal): Promise<void> {
  if (!awaitsProbes(hub, rotation) && !mayReturn(rotation)) return;
  const urls = await urlTargets(hub, rotation);
  const targets = mayReturn(rotation)
    ? urls
    : [replicaTarget(hub, rotation), ...urls, ...(await hostTargets(hub, rotation))];
  const due = targets.filter(({ participant, state }) => isDue(hub, rotation, participant, state));
  if (due.length === 0) return;
  const values = await readValues(hub, rotation);
  const retryAt = ({ participant, state }: Target) =>
    Math.max(0, hub.probes.retryAt(rotation.secret, participant, state));
  // Verifiers that have not failed come first, or retries could use up every call.
  due.sort((a, b) => retryAt(a) - retryAt(b));
  const untilMs = hub.clock.monotonic() + limits.probeTimeoutMs;
  const mayContinue = () => !signal.aborted && hub.clock.monotonic() < untilMs;
  const work = async (): Promise<void> => {
    for (let next = due.shift(); next !== undefined && mayContinue(); next = due.shift()) {
      await probeOne(hub, rotation, values, next);
    }
  };
  await Promise.all(Array.from({ length: PARALLEL_PROBES }, work));
}

/**
 * Returns whether `probeVerifiers` may have work to do. Reads only memory. `verifiers` are the secret's verifier URLs.
 */
export function mayNeedProbes(
  hub: Using<'evidence'>,
  rotation: Rotation,
  verifiers: readonly { readonly name: string }[],
): boolean {
  if (!mayReturn(rotation)) return awaitsProbes(hub, rotation);
  const awaited = verifiers.map(({ name }) => verifierId(name)).filter((id) => !rotation.excluded.includes(id));
  return awaited.some((id) => isDue(hub, rotation, id, probedPhaseOf(rotation)));
}

/** Returns whether this replica's own listener has passed the phase's probe, or `true` if the phase needs none. */
export function hasPassedOwnProbe(hub: Using<'evidence'>, rotation: Rotation): boolean {
  return !awaitsProbes(hub, rotation) || hasPassed(probeOfReplica(hub, rotation), rotation);
}

const PARALLEL_PROBES = 16;
const REPEAT_HEARTBEATS = 6;

function isDue({ probes, clock }: Using<'evidence'>, rotation: Rotation, participant: string, state: string): boolean {
  const { secret } = rotation;
  if (!mayReturn(rotation) && hasPassed(probes.find(secret, participant, state), rotation)) return false;
  return probes.retryAt(secret, participant, state) <= clock.monotonic();
}

/** Probes one verifier, records the result, and schedules a retry or a repetition. Errors are logged, not thrown. */
async function probeOne(
  hub: Using<'evidence'>,
  rotation: Rotation,
  all: ReadonlyMap<number, string>,
  { participant, state, ask, isService }: Target,
): Promise<void> {
  const { secret } = rotation;
  // The hub responds with 503 to a leaked version if it cannot tell whether the deadline has passed. Skip that version,
  // because the 503 would abort the probe before it has tested the other one.
  const skipped = participant === REPLICA ? undecidedOf(rotation, hub.clock) : undefined;
  const values = new Map([...all].filter(([version]) => version !== skipped));
  let problem: string | undefined;
  try {
    const isRepeated = mayReturn(rotation);
    const found = await (isRepeated ? probeNewFirst(hub, rotation, values, ask) : probe(hub, values, ask));
    if (isService) await recordRefusal(hub, rotation, participant, found);
    hub.probes.write(secret, participant, state, dateRefusal(found, null, hub.clock.now()));
    hub.samples.recordChange(participant);
    hub.samples.wake(secret);
    if (isRepeated) {
      hub.probes.repeatAt(
        secret,
        participant,
        state,
        hub.clock.monotonic() + REPEAT_HEARTBEATS * hub.settings.heartbeatMs,
      );
      return;
    }
    if (hasPassed(found, rotation)) return;
  } catch (error) {
    const cause = describeError(error);
    problem = cause.code;
    hub.log.warn('the hub could not probe a verifier; check its address and certificate', { participant, ...cause });
  }
  hub.probes.recordFailure(secret, participant, state, hub.clock.monotonic(), problem);
}

/**
 * Audits that a verifier now rejects the disabled or withdrawn version. Probe results are only in memory, so without
 * this record, a restart would lose the time of the first refusal.
 */
async function recordRefusal(hub: Basics, rotation: Rotation, verifier: string, found: Probe): Promise<void> {
  const expectsRefusal = rotation.phase === 'disable' || rotation.phase === 'withdrawing';
  if (!expectsRefusal || !hasPassed(found, rotation)) return;
  await transact(hub.db, (tx) => recordRotation(hub, tx, rotation, hubActor, 'rotation.refusal_seen', { verifier }));
}

/** Returns the log fields for a failed probe. The code alone does not explain why the hub rejected a listener. */
function describeError(error: unknown): { readonly code: string; readonly reason?: string } {
  if (!isRollcallError(error)) return { code: 'internal' };
  const { reason } = error.details;
  return { code: error.code, ...(typeof reason === 'string' ? { reason } : {}) };
}

interface Target {
  readonly participant: string;
  /** The revision or phase for which the result is valid. See `probedRevisionOf` and `probedPhaseOf`. */
  readonly state: string;
  readonly isService?: true;
  readonly ask: (token: string) => Promise<'accepted' | 'refused'>;
}

function replicaTarget(hub: Using<'evidence'>, rotation: Rotation): Target {
  return { participant: REPLICA, state: probedPhaseOf(rotation), ask: (token) => hub.ask.replica(token) };
}

async function urlTargets(hub: Using<'evidence'>, rotation: Rotation): Promise<Target[]> {
  // A restored database may contain a URL that an operator has removed since.
  if (hub.trust.problem !== null) return [];
  const state = probedPhaseOf(rotation);
  const verifiers = await listVerifiers(hub.db, hub.vault, rotation.secret);
  const awaited = verifiers.filter(({ name }) => !rotation.excluded.includes(verifierId(name)));
  return awaited.map((verifier) => ({
    participant: verifierId(verifier.name),
    state,
    isService: true,
    ask: (token) => hub.ask.url(verifier, token),
  }));
}

/**
 * Returns the reachable hosts whose probe is due. Reads the participants only if there are any, so that a waiting
 * rotation does not verify all those rows in each round.
 */
async function hostTargets(hub: Using<'evidence'>, rotation: Rotation): Promise<Target[]> {
  const { secret } = rotation;
  const targets: Target[] = [];
  await hub.registry.visitAll(hub.db, (entry) => {
    const { id, status, reachableAt } = entry;
    if (status !== 'active' || reachableAt === null) return;
    const assignment = assignmentOf(entry, secret)?.wanted;
    if (assignment === undefined) return;
    // Until the host has proven this revision, its listener may still be on the previous one.
    if (assignment.ackedRevision !== assignment.revision && lostSwitchOf(hub, entry, rotation) === undefined) return;
    const target = { host: id, address: reachableAt };
    const state = probedRevisionOf(assignment);
    if (isDrop(assignment) || !isDue(hub, rotation, id, state)) return;
    targets.push({ participant: id, state, ask: (token) => hub.ask.host(target, token) });
  });
  if (targets.length === 0) return targets;
  const members = await readMembership(hub.db, hub.vault, secret);
  return targets.filter(({ participant }) => members.has(participant));
}

async function probe(hub: Basics, values: ReadonlyMap<number, string>, ask: Target['ask']): Promise<Probe> {
  const accepts: number[] = [];
  const refuses: number[] = [];
  for (const [version, text] of values) ((await ask(text)) === 'accepted' ? accepts : refuses).push(version);
  const randomRefused = (await ask(encodeToken('rcf', hub.random(32)))) === 'refused';
  return { accepts, refuses, randomRefused };
}

/**
 * Probes with the new version only, and runs the full probe only if that is refused. Sending the old version would show
 * up as a use in the verifier's own log.
 */
async function probeNewFirst(
  hub: Basics,
  { to }: Rotation,
  values: ReadonlyMap<number, string>,
  ask: Target['ask'],
): Promise<Probe> {
  const text = values.get(to);
  const isAccepted = text !== undefined && (await ask(text)) === 'accepted';
  // Skip the control, which the accept phase has already run. Sending wrong tokens for days could get the hub banned.
  return isAccepted ? { accepts: [to], refuses: [], randomRefused: true } : probe(hub, values, ask);
}

/** Returns the values of both versions, omitting any that was destroyed. */
async function readValues(hub: Basics, { secret, from, to }: Rotation): Promise<ReadonlyMap<number, string>> {
  const versions = await listVersions(hub.db, hub.vault, secret);
  return new Map(
    versions.flatMap(({ version, value }) => {
      const text = value === undefined ? undefined : decodeUtf8(value.reveal());
      const isInRotation = version === from || version === to;
      return text === undefined || !isInRotation ? [] : [[version, text]];
    }),
  );
}

/** Whether the verifier accepts and rejects the versions that this phase requires. */
function hasPassed(found: Probe | null, { phase, from, to }: Rotation): boolean {
  if (found === null || !found.randomRefused) return false;
  if (phase === 'accept') return found.accepts.includes(from) && found.accepts.includes(to);
  if (phase === 'reverting') return found.accepts.includes(from);
  const [accepted, rejected] = phase === 'disable' ? [to, from] : [from, to];
  return found.accepts.includes(accepted) && found.refuses.includes(rejected);
}

/** Returns the key for a probe of a host's listener. The result of that probe is valid only for this revision. */
export function probedRevisionOf({ epoch, revision }: Pick<AssignmentRecord, 'epoch' | 'revision'>): string {
  return `${epoch}/${revision}`;
}

/** Returns the key for a probe of the hub or of a verifier URL. The result is valid only in this phase. */
export function probedPhaseOf({ id, phase }: Rotation): string {
  return `${id}/${phase}`;
}

/**
 * Returns the probe of a host's listener for this assignment, or `null` if there is none yet. The hub probes reachable
 * hosts itself. Outbound-only hosts probe their own listener, and their report counts only if it is for `revision`.
 */
export function probeOf(
  hub: Using<'evidence'>,
  report: HostReport,
  assignment: AssignmentRecord,
  isReachable: boolean,
  revision: number | null = assignment.revision,
): Participant['probe'] {
  if (isReachable) return hub.probes.find(assignment.secret, assignment.host, probedRevisionOf(assignment));
  const reported = report.probes[assignment.secret];
  return reported?.revision === revision ? reported : null;
}

/**
 * Returns the probe of this replica's own listener, or `null` if there is none yet. Two kinds of versions are listed as
 * accepted although they were not:
 * - Versions that the trust record permanently rejects after a restore, because the rotation could otherwise never
 *   finish. The exception is the new version in the accept phase: callers must not switch to a version that the hub
 *   rejects.
 * - In the accept phase, an old version to which the hub responds with 503 (see `undecidedOf`), because only the switch
 *   stops the 503 for its callers.
 */
export function probeOfReplica(hub: Using<'evidence'>, rotation: Rotation): Participant['probe'] {
  const { secret, phase, from, to } = rotation;
  const probe = hub.probes.find(secret, REPLICA, probedPhaseOf(rotation));
  if (probe === null) return null;
  const excused = hub.secrets.refused(secret).filter((version) => phase !== 'accept' || version !== to);
  if (phase === 'accept' && undecidedOf(rotation, hub.clock) === from) excused.push(from);
  return { ...probe, accepts: [...probe.accepts, ...excused] };
}
