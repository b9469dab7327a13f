/**
 * A cache that lets an unchanged heartbeat skip the processing of each of the host's secrets
 * (docs/design/replicas.md#heartbeats). The secrets of a host are "settled" if a full run of that processing changed
 * nothing and has nothing left to do. They stay settled while the report and the other inputs are the same. The term is
 * unrelated to settled callers in a rotation.
 */
import type { IncomingMessage } from 'node:http';
import { limits } from '@rollcall/core/limits';
import { classifyAssignment } from '@rollcall/core/rotation';
import { routes } from '@rollcall/protocol';
import type { AuthenticatedHost } from '../../access/authentication/authenticate.ts';
import { isBehind } from '../../fleet/hosts/follow-instance.ts';
import type { ReceivedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import type { Using } from '../../hub.ts';
import { type AssignmentEntry, assignmentOf } from '../../secrets/assignments/assignment-entries.ts';
import { listUsage, type VerifierUsage } from '../../secrets/evidence/record-usage.ts';
import { recordTokenUse } from '../../secrets/evidence/record-uses.ts';
import { findDueScan } from '../../secrets/scans/request-scans.ts';
import type { PresentedToken } from '../../secrets/versions/live-secrets.ts';
import { hasMissedDisable } from './correct-assignments.ts';
import { answerProofs } from './verify-proofs.ts';

type Deps = Using<'evidence'>;
type Inputs = readonly unknown[];

/** The results of the last full run, which later heartbeats with the same report reuse. */
export interface SettledSecrets {
  readonly inputs: Inputs;
  /** The token versions that the report proves the host to have. */
  readonly tokens: readonly PresentedToken[];
  /** The tokens whose version a rotation is retiring. Each use of them must be recorded as evidence. */
  readonly retiring: readonly PresentedToken[];
  /** The metric counters of the other tokens. */
  readonly counters: readonly { count: number }[];
  /** The verifiers' usage reports that must be recorded as evidence each time that they are sent. */
  readonly usage: readonly VerifierUsage[];
  /** The host's assignments for secrets that are being rotated. */
  readonly rotating: readonly AssignmentEntry[];
  /** The cached response fields from `answerProofs`. */
  readonly proofsAnswer: string;
}

/**
 * Returns the inputs of the skipped steps, other than the report. A change replaces these objects, so comparing their
 * identity is enough.
 */
export function readInputs(hub: Deps, { entry, version, authMethod }: AuthenticatedHost): Inputs {
  return [
    version,
    authMethod,
    // Replaced whenever the registry reads any row of the host.
    entry.assignments,
    entry.usedVersions,
    hub.secrets.stamp(),
    hub.reports.last(entry.id),
    hub.reports.isDamaged(entry.id),
    hub.scans.of(entry),
    hub.scans.countRequests(),
    hub.trust.problem,
    hub.epoch,
  ];
}

/** Returns `last` if it still applies to this heartbeat, or `undefined` if the heartbeat needs full processing. */
export function findSettled(
  hub: Deps,
  { sender: { entry }, time }: ReceivedHeartbeat,
  last: SettledSecrets | undefined,
  inputs: Inputs,
): SettledSecrets | undefined {
  if (last === undefined || !isSame(last.inputs, inputs) || hub.restartTurns.hasTurn(entry.id)) return undefined;
  // Other agent instances and replicas modify these two fields in place, which `inputs` does not show. Only full
  // processing clears them.
  for (const { sentOther, delivery } of entry.assignments) {
    if (sentOther?.isLast) return undefined;
    if (delivery !== null && time.monotonicMs - delivery.sealedAt >= limits.resealMs) return undefined;
  }
  return last;
}

/**
 * Returns whether `settled` exists and its inputs are unchanged. Call it after each `await`, during which they may
 * change.
 */
export function isStillSettled(hub: Deps, sender: AuthenticatedHost, settled: SettledSecrets | undefined): boolean {
  return settled !== undefined && isSame(settled.inputs, readInputs(hub, sender));
}

/**
 * Records the use of the cached tokens, and returns the sender with those tokens. This has the same effect as
 * `withProvenTokens`, without verifying the proofs again.
 */
export function repeatProofs(
  hub: Deps,
  sender: AuthenticatedHost,
  { tokens, retiring, counters }: SettledSecrets,
  request: IncomingMessage,
): AuthenticatedHost {
  for (const token of retiring) recordTokenUse(hub, sender, token, request, routes.heartbeat.path);
  for (const counter of counters) counter.count += 1;
  return { ...sender, tokens };
}

/**
 * Returns the cache entry for later heartbeats, or `undefined` if the host's secrets are not settled. Call it after
 * recording a heartbeat in full, with the `inputs` that were read before the recording.
 */
export function settle(hub: Deps, heartbeat: ReceivedHeartbeat, inputs: Inputs): SettledSecrets | undefined {
  const { sender, body } = heartbeat;
  const { entry, tokens } = sender;
  if (!isSame(inputs, readInputs(hub, sender)) || hub.secrets.stamp() === null) return undefined;
  if (!isUpToDate(hub, heartbeat) || hasOpenWork(hub, heartbeat)) return undefined;
  const isRotating = ({ secret }: { secret: string }): boolean => hub.secrets.retiring(secret) !== null;
  const isRetiring = ({ secret, version }: PresentedToken): boolean => hub.secrets.retiring(secret) === version;
  const { services } = hub.reports.of(entry.id, entry.incarnation);
  return {
    inputs,
    tokens,
    retiring: tokens.filter(isRetiring),
    counters: tokens
      .filter((token) => !isRetiring(token))
      .map(({ secret, kind }) => hub.counts.counter('secret_uses', `${secret} ${kind}`)),
    usage: listUsage(entry.id, body, services).filter(({ usage }) => isRotating(usage) || usage.samples.length > 0),
    rotating: entry.assignments.filter(isRotating),
    proofsAnswer: answerProofs(hub, heartbeat),
  };
}

/** Whether the host has applied every assignment, sends its version, and has reloaded its token files. */
function isUpToDate(hub: Deps, { sender: { entry, version, tokens }, body }: ReceivedHeartbeat): boolean {
  const wantedOf = (secret: string): AssignmentEntry['wanted'] => assignmentOf(entry, secret)?.wanted;
  const isApplied = ({ secret, wanted }: AssignmentEntry): boolean =>
    wanted !== undefined &&
    wanted.ackedRevision === wanted.revision &&
    classifyAssignment(body.held[secret], wanted) === 'current' &&
    !hasMissedDisable(hub, entry, wanted);
  return (
    !isBehind(entry, version) &&
    entry.assignments.every(isApplied) &&
    tokens.length === body.proofs?.length &&
    tokens.every((token) => token.version === wantedOf(token.secret)?.send) &&
    (body.tokenFiles ?? []).every(
      ({ secret, state, problem, revision }) =>
        state === 'reloaded' && problem === undefined && revision === wantedOf(secret)?.revision,
    )
  );
}

/** Returns whether a step that would be skipped has something to send, or would act differently at a later time. */
function hasOpenWork(hub: Deps, { sender: { entry }, body }: ReceivedHeartbeat): boolean {
  return (
    hub.trust.problem !== null ||
    entry.pinState === 'unreadable' ||
    // A newer heartbeat overtook this one, so this one's versions were not recorded.
    entry.instances.current?.seq !== body.seq ||
    entry.usedVersions?.secrets.some(({ reversion }) => reversion !== null) === true ||
    findDueScan(hub, entry) !== undefined ||
    body.scan !== undefined ||
    body.askedTurns !== undefined ||
    typeof body.pods === 'object'
  );
}

function isSame(before: Inputs, now: Inputs): boolean {
  return before.every((input, index) => input === now[index]);
}
