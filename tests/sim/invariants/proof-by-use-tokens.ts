/**
 * The simulator's checks of the "proof by use" guarantee for shared tokens: a rotation advances only on evidence from
 * its verifiers, which are the hub and the agents' listeners.
 *
 * Callers switch only after probes (test requests) have shown that every verifier accepts both versions. A version is
 * disabled only after the verifiers' usage counts show that it was unused for a whole quiet window. The checks compare
 * the hub's decisions with the probes and calls that the ledger has recorded.
 */

import type { HeartbeatBody } from '@rollcall/protocol';
import { ACCEPT_RESTORE } from '../acts/operator.ts';
import { applies } from '../exemptions.ts';
import { readJson } from '../machines/exchange.ts';
import type { RotationRow, StoreSnapshot } from '../machines/store-snapshot.ts';
import { sidesOf } from '../reference-phases.ts';
import { HUB, holds, type TokenLedger } from '../token-ledger.ts';
import type { World } from '../world.ts';
import { assertThat, type Check } from './invariant.ts';

/** Records the calls that verifiers accepted, and the reports that arrived at the hub. */
const noteEvidence: Check = {
  onCalled: (world, { text, verifier }, status) => {
    const ledger = world.tokens?.ledger;
    const known = ledger?.values.get(text);
    if (status === 200 && known !== undefined) ledger?.noteUse(verifier, known, world.scheduler.nowMs);
  },
  onAnswered: (world, { request, host, nowMs }, { status }) => {
    const ledger = world.tokens?.ledger;
    if (ledger === undefined || status !== 200 || host === undefined || request.path !== '/v1/heartbeat') return;
    const { tokens, instance, seq } = readJson(request.body) as HeartbeatBody;
    const sentMs = sentAt.get(request.body);
    if (tokens === undefined || sentMs === undefined) return;
    // The hub records the report between arrival and response. Assume the arrival time.
    ledger.noteReport(host, { instance, seq, sentMs, takenMs: nowMs });
  },
  onRequest: (world, machine, { body, path }) => {
    if (world.tokens === undefined || body === undefined) return;
    sentAt.set(body, world.scheduler.nowMs);
    if (path === '/v1/heartbeat' && machine.name === machine.host) {
      world.tokens.ledger.noteSent(machine.host, world.scheduler.nowMs);
    }
  },
};

/** When an agent sent each request, by the request's body. */
const sentAt = new WeakMap<Uint8Array, number>();

/**
 * An agent's usage counter reports exactly the calls that were accepted since the counter started. It does not count
 * probes, and it receives a new id if it loses counts.
 */
const countsAreOfCallers: Check = {
  onRequest: (world, machine, { body, path }) => {
    const ledger = world.tokens?.ledger;
    if (ledger === undefined || body === undefined || path !== '/v1/heartbeat' || machine.place.acceptsAnything) return;
    // A clone has counts that the ledger cannot match.
    if (machine.name !== machine.host) return;
    const { tokens = [] } = readJson(body) as HeartbeatBody;
    const known = beganAt.get(machine.lineage) ?? new Map<string, number>();
    beganAt.set(machine.lineage, known);
    for (const { secret, counter, uses } of tokens)
      for (const { version, count } of uses) {
        const key = `${machine.name} ${secret} ${counter} ${version}`;
        const came = ledger.uses(machine.name, secret, version).length;
        const before = known.get(key);
        const began = before ?? came - count;
        known.set(key, began);
        assertThat(
          began >= 0 && came - began === count,
          'proof by use',
          () => `${machine.name} reports ${count} uses of version ${version} of ${secret} instead of ${came - began}`,
        );
      }
  },
};

/**
 * The number of uses that preceded each counter's start, by disk history (`lineage`) and then by counter and version.
 */
const beganAt = new WeakMap<object, Map<string, number>>();

/** `secret host revision issuedAt` of every assignment that a machine has applied. */
const everApplied = new WeakMap<World, Set<string>>();

/**
 * The hub counts an assignment as proven only if the host has applied it. The time of issue must match too, because
 * after an attacker has replayed a database row, the host may have the same revision with other tokens.
 */
const provenAssignmentWasApplied: Check = {
  onAgentState: (world, { host }, { durable }) => {
    if (world.tokens === undefined) return;
    const applied = everApplied.get(world) ?? new Set<string>();
    everApplied.set(world, applied);
    for (const { secret, revision, issuedAt } of durable.assignments.values())
      applied.add(`${secret} ${host} ${revision} ${Date.parse(issuedAt)}`);
  },
  onCommit: (world, before, after) => {
    if (world.tokens === undefined) return;
    for (const [key, { revision, acked_revision, issued_at }] of after.tokenAssignments) {
      if (acked_revision !== revision || before.tokenAssignments.get(key)?.acked_revision === revision) continue;
      const wasApplied = everApplied.get(world)?.has(`${key} ${revision} ${issued_at}`) === true;
      assertThat(
        wasApplied,
        'proof by use',
        () => `revision ${revision} of ${key} counts as proven, but was never applied`,
      );
    }
  },
};

/**
 * Whether the rotation's old version was already revoked, and the hub's probe of it was refused. After a restore, a
 * rotation can start from such a version, and the hub's trust record makes the hub refuse it.
 */
function startsFromRevoked(ledger: TokenLedger, snapshot: StoreSnapshot, rotation: RotationRow): boolean {
  const { secret, from_version } = rotation;
  return (
    ledger.revoked.has(snapshot.tokenVersions.get(`${secret} ${from_version}`)?.text ?? '') &&
    ledger.wasAnswered(snapshot, rotation, HUB, { what: from_version, isAccepted: false })
  );
}

/**
 * Whether the hub's wall clock may have passed the deadline of a leak. While that clock is unconfirmed, the hub answers
 * the old version with status 503.
 */
function isUndecided({ hub }: World, { reason, deadline }: RotationRow): boolean {
  return reason === 'leak' && hub.time?.mayHavePassed(deadline) === true;
}

const LATE_SWITCH_MS = 300_000;

/**
 * Whether the hub may switch callers without waiting for all verifiers. After a leak, it does so five minutes before
 * the deadline, or halfway to the deadline if that is later. This does not apply to an operator's command.
 */
function isLateSwitch({ hub, scheduler }: World, { reason, deadline, started_at: startMs }: RotationRow): boolean {
  if (reason !== 'leak' || deadline === null || scheduler.current?.name.startsWith('operator')) return false;
  return (hub.time?.now() ?? 0) >= Math.max(deadline - LATE_SWITCH_MS, (startMs + deadline) / 2);
}

/** Callers switch only after every verifier has accepted both versions and refused a random token. */
const callersSwitchAfterEveryVerifier: Check = {
  onCommit: (world, before, after) => {
    for (const [rotation, ledger] of advancedRotations(world, before, after, 'accept', ['switch'])) {
      const { secret, from_version, to_version } = rotation;
      const isRevoked = startsFromRevoked(ledger, before, rotation);
      if (isRevoked) world.coverage.note('callers switched from a revoked version');
      for (const participant of [HUB, ...verifiers(world, after, rotation)]) {
        const old =
          isRevoked ||
          (participant === HUB && isUndecided(world, rotation)) ||
          ledger.wasAnswered(before, rotation, participant, { what: from_version, isAccepted: true });
        const next = ledger.wasAnswered(before, rotation, participant, { what: to_version, isAccepted: true });
        const random = ledger.wasAnswered(before, rotation, participant, { what: 'random', isAccepted: false });
        if (participant !== HUB && !(old && next && random) && isLateSwitch(world, rotation)) {
          world.coverage.note('callers switched without a verifier shortly before a deadline');
          if (!next) ledger.uncover(`${secret} ${participant}`, 'deadline');
          continue;
        }
        assertThat(
          old && next && random,
          'proof by use',
          () =>
            `callers of ${secret} switch before ${participant} passed its probes (old ${old}, new ${next}, random ${random})`,
        );
      }
    }
  },
};

/** A version is disabled only after every verifier has reported no use for a whole quiet window. */
const disabledVersionWasQuiet: Check = {
  onCommit: (world, before, after) => {
    const drops = [
      ...advancedRotations(world, before, after, 'observe', ['disable']),
      ...advancedRotations(world, before, after, 'reverting', ['withdrawing']),
    ];
    for (const [rotation, ledger] of drops) {
      const { goes } = sidesOf(rotation);
      for (const participant of [HUB, ...verifiers(world, after, rotation)])
        assertThat(
          wasQuiet(world, ledger, rotation.secret, goes, participant),
          'proof by use',
          () =>
            `version ${goes} of ${rotation.secret} is disabled, but ${participant} received it within the quiet window`,
        );
    }
  },
};

/** The hub reads the blockers up to this many statements before it commits the next phase. */
const STATEMENTS_OF_A_STEP = 60;

/**
 * Whether the hub could rightly conclude that `participant` accepted no call with this version for a whole quiet
 * window. Calls that the hub cannot know about are ignored: those after the host sent its report, or for the hub
 * itself, those after it read the blockers.
 */
function wasQuiet(world: World, ledger: TokenLedger, secret: string, version: number, participant: string): boolean {
  const { quietWindowMs } = (world.tokens as NonNullable<World['tokens']>).knobs;
  const { slow, slowMs } = world.knobs;
  const nowMs = world.scheduler.nowMs;
  const uses = ledger.uses(participant, secret, version);
  // Shorten the window, because the hub's clock may run slightly fast, and jumps when its wall clock is set forward.
  const windowMs = quietWindowMs * 0.99 - ledger.hubJumpsMs(nowMs - 2 * quietWindowMs);
  const readMs = nowMs - (slow > 0 ? STATEMENTS_OF_A_STEP * slowMs : 1);
  const isFree = (fromMs: number, untilMs: number) => !uses.some((atMs) => atMs > fromMs && atMs <= untilMs);
  if (participant === HUB) return isFree(nowMs - windowMs, Math.min(readMs, nowMs));
  const sentMs = ledger.lastSent(participant);
  if (sentMs !== undefined && isFree(nowMs - windowMs, sentMs)) return true;
  const reports = [...ledger.reportsAt(participant, nowMs), ...ledger.reportsAt(participant, readMs)];
  return reports.some(({ sentMs, takenMs }) => isFree(takenMs - windowMs, sentMs));
}

/**
 * Returns the rotations that this commit moves from `phase` to one of the phases `into`, each with the ledger.
 * Rotations whose old version has passed its deadline are left out, because they advance regardless of blockers.
 */
function advancedRotations(
  world: World,
  before: StoreSnapshot,
  after: StoreSnapshot,
  phase: string,
  into: readonly string[],
): readonly (readonly [RotationRow, TokenLedger])[] {
  const ledger = world.tokens?.ledger;
  // `hub accept-restore` needs no new evidence, because it only repeats steps that the trust record contains.
  if (ledger === undefined || world.scheduler.current?.name.endsWith(ACCEPT_RESTORE)) return [];
  return [...after.tokenRotations.values()].flatMap((rotation) => {
    const former = before.tokenRotations.get(rotation.secret);
    const isMove = former?.id === rotation.id && former.phase === phase && into.includes(rotation.phase);
    const isByTime = ledger.hasEnded({ secret: rotation.secret, version: rotation.from_version });
    return isMove && !isByTime ? [[rotation, ledger] as const] : [];
  });
}

/** Returns the active or suspended hosts that use the token and have a listener, except excluded and exempt hosts. */
function verifiers(world: World, snapshot: StoreSnapshot, { secret, excluded }: RotationRow): readonly string[] {
  return [...world.agents.values()]
    .filter(({ name, host, listens }) => {
      const status = snapshot.hosts.get(host)?.status;
      const isThere = status === 'active' || status === 'suspended';
      return isThere && name === host && listens && holds(snapshot, secret, host) && !excluded.includes(host);
    })
    .map(({ host }) => host)
    .filter((host) => applies(world, 'proof by use', world.exemptions.causeOf(host)));
}

export const proofByUseForTokens: readonly Check[] = [
  noteEvidence,
  countsAreOfCallers,
  provenAssignmentWasApplied,
  callersSwitchAfterEveryVerifier,
  disabledVersionWasQuiet,
];
