/**
 * Implements `rotation plan`, which predicts what a rotation of a secret would depend on: its callers and verifiers,
 * the restarts, the expected duration, the blockers (problems that must be fixed before a phase can finish) and the
 * unverified items (things that Rollcall cannot observe, and that an operator must confirm). Planning starts no
 * rotation and changes no secret.
 *
 * Shared tokens, the master key, the certificate authority and the disabling of an auth method each have a planning
 * function below. `showStop` makes a similar prediction for a rotation that has just started.
 */

import { isRollcallError } from '@rollcall/core/errors';
import type { CredentialKind } from '@rollcall/core/internal/capabilities';
import { whyUnsupported } from '@rollcall/core/internal/capabilities';
import { withoutAccepted } from '@rollcall/core/internal/risks';
import { findProfileNamed, versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import { findCopy, isOnlySelfReported, predictStop, predictUnverifiedOf } from '@rollcall/core/internal/unverified';
import {
  type Acceptance,
  callerKey,
  estimateDuration,
  findRestarting,
  findRoles,
  GROWING_BATCH,
  grownBatch,
  isEvicted,
  predictBlockers,
  type RegisteredHost,
  type Rotation,
  sortBlockers,
  UNVERIFIED_PROBE,
} from '@rollcall/core/rotation';
import { type PlanAnswer, type ScanReport, type StartRotationAnswer, version } from '@rollcall/protocol';
import { showRestoreGap } from '../../continuity/lost-changes/restore-gap.ts';
import { estimateRestartsMs, planRestarts, predictDownInstances } from '../../fleet/restarts/plan-restarts.ts';
import { namedHint } from '../../http/named-hint.ts';
import { toTime } from '../../http/to-time.ts';
import type { Using } from '../../hub.ts';
import { REPLICA } from '../../secrets/evidence/evidence.ts';
import { showManagedFiles } from '../../secrets/evidence/managed-files.ts';
import { readCredentialKind } from '../../secrets/kinds/read-kind.ts';
import { viewRegistry } from '../../secrets/master-key/view.ts';
import { policyOf, quietWindowOf } from '../../secrets/policy/policy.ts';
import { listAcceptances } from '../../secrets/rotation/acceptances.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import type { Prediction } from '../../secrets/rotation/rotator.ts';
import { findDismissed, listDismissed } from '../../secrets/scans/dismissed-copies.ts';
import { showUnconnectedCallers } from '../../secrets/shared-tokens/caller-hosts.ts';
import { switchesTogether } from '../../secrets/shared-tokens/switches-together.ts';
import { readEvidence, type TokenView } from '../../secrets/shared-tokens/view-token.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import { showFormatChange, showFormatRisk, showLikelyUse } from '../manage-secrets/show-declaration.ts';
import { predictDisabling } from './auth-method-rotator.ts';
import { predictAuthority } from './authority-rotator.ts';
import { checkStart } from './rotation.ts';
import { planCutover } from './show-cutover.ts';
import { toEvaluatedRow, toUnverifiedRow } from './show-rotation.ts';

type Deps = Using<'evidence' | 'replicas' | 'wakeups'>;

/**
 * Returns the complete plan for a rotation of `secret`. `batch` is the number of hosts that switch at a time; by
 * default, the batches grow. If the hub would refuse to start the rotation, the plan reports the error in `refusal`.
 */
export async function planRotation(hub: Deps, secret: string, batch: number = GROWING_BATCH): Promise<PlanAnswer> {
  await hub.updates.catchUp();
  await hub.trust.testWrite();
  const plan = await predictRotation(hub, secret, batch);
  const disabled = hub.secrets.versions(secret).filter(({ state }) => state === 'disabled');
  return {
    ...plan,
    ...(await showLikelyUse(hub, hub.db, secret)),
    ...showFormatChange(hub, secret, plan.kind),
    ...showFormatRisk(hub, secret),
    ...(hub.secrets.declaration(secret).expiries && { hasExpiry: true }),
    ...(findProfileNamed(plan.kind)?.source === 'issuer' &&
      disabled.length > 0 && { destroys: disabled.map((one) => one.version) }),
  };
}

/**
 * Returns the part of a plan that determines whether a secret is ready to rotate. The caller must first catch up with
 * the other replicas and test that the trust record is writable, which it can do once for many secrets.
 */
export async function predictRotation(
  hub: Deps,
  secret: string,
  batch: number = GROWING_BATCH,
): Promise<PlanAnswer & { kind: CredentialKind }> {
  const kind = await readCredentialKind(hub, hub.db, secret);
  return { ...(await planKind(hub, kind, secret, batch)), kind, ...(await findRefusal(hub, secret)) };
}

async function planKind(hub: Deps, kind: CredentialKind, secret: string, batch: number): Promise<PlanAnswer> {
  if (kind === 'master_key') return planMaster(hub);
  if (kind === 'authority') return planAuthority(hub, secret);
  if (kind === 'auth_method') return planFleet(hub, secret, await predictDisabling(hub, imagine(hub, secret)));
  const plan = await planToken(hub, secret, batch);
  if (whyUnsupported(kind, 'rotate') === undefined) return plan;
  // For a secret that never rotates, the plan reports who uses it, but no restarts, blockers or unverified items.
  const { copies: _copies, isSelfReported: _isSelfReported, ...holders } = plan;
  return { ...holders, restarts: [], blockers: [], unverified: [] };
}

/** Returns the error with which the hub would refuse to start a planned rotation now, or `{}` if it would start. */
async function findRefusal(hub: Deps, secret: string): Promise<Pick<PlanAnswer, 'refusal'>> {
  try {
    await checkStart(hub, { secret, reason: 'planned', exclude: [], deadlineMs: null });
    return {};
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    const { code, row } = error;
    const { hint = namedHint(error, { secret }), host = [], hosts = host } = error.details;
    return { refusal: { code, message: row.text, hint: String(hint), hosts: [hosts].flat().map(String) } };
  }
}

/** Returns a hypothetical planned rotation that starts now, so that its blockers can be computed. It is not stored. */
export function imagine({ clock }: Pick<Deps, 'clock'>, secret: string): Rotation {
  const times = { startedAtMs: clock.now(), phaseStartedAtMs: clock.now() };
  const terms = { auto: 'off', batch: 1, deadlineMs: null } as const;
  const plain = { phase: 'accept', reason: 'planned', excluded: [], pausedBecause: null, canary: null } as const;
  return { id: '', secret, from: 1, to: 2, terms, ...plain, ...times };
}

/** Plans the rotation of a stored secret other than the master key, based on the latest reports from hosts. */
async function planToken(hub: Deps, secret: string, batch: number): Promise<PlanAnswer> {
  const nowMs = hub.clock.now();
  const evidence = await readEvidence(hub, hub.db, secret, (await findRunning(hub.db, hub.vault, secret)) ?? null);
  const roles = findRoles(evidence.participants);
  const {
    blockers: kindBlockers,
    observeMs,
    quietMs,
    ...kindFields
  } = evidence.kind.plan({
    participants: evidence.participants,
    blockers: withoutAccepted(predictBlockers(evidence.participants, nowMs), evidence),
    terms: hub.secrets.declaration(secret),
    current: hub.secrets.stateOf(secret).current,
    quietWindowMs: quietWindowOf(hub, secret),
    nowMs,
  });
  const { blockers: counterpartBlockers, ...counterpartFields } = evidence.counterpart.plan(nowMs);
  const blockers = [...kindBlockers, ...counterpartBlockers];
  if (roles.senders.length === 0) blockers.push({ who: secret, code: 'token_unassigned', sinceMs: nowMs });
  const { unreported = [], ahead = [] } = await showRestoreGap(hub, secret);
  for (const who of unreported) blockers.push({ who, code: 'report_missing', sinceMs: nowMs });
  for (const who of ahead) blockers.push({ who, code: 'host_ahead', sinceMs: nowMs });
  const hosts = evidence.participants.filter((one) => one.sends && !isEvicted(one));
  const uses = (await hub.callers.recent(hub.db, secret)).filter(({ userAgent }) => userAgent !== UNVERIFIED_PROBE);
  const newest = [...Map.groupBy(uses, callerKey).values()].flatMap((same) => same.slice(0, 1));
  const restarting = batch === GROWING_BATCH ? findRestarting(hosts).size : 0;
  const budgetedRestarts = planRestarts(hub, secret, batch);
  const instructionDelayMs = wakesAll(hub, hosts) ? 0 : hub.settings.heartbeatMs;
  const cutoverPlan = switchesTogether(hub, secret)
    ? planCutover(imagine(hub, secret), evidence.participants, budgetedRestarts, instructionDelayMs)
    : undefined;
  const restarts = cutoverPlan?.restarts ?? budgetedRestarts;
  blockers.push(...(cutoverPlan?.blockers ?? predictDownInstances(hub, secret, restarts)));
  const pace = cutoverPlan
    ? estimate(hub, hosts, Math.max(1, hosts.length), observeMs)
    : estimate(hub, hosts, batch, observeMs, restarting);
  const restartsMs = estimateRestartsMs(restarts);
  const wrapped = evidence.participants.flatMap((one) =>
    one.wrapper && !isEvicted(one) ? { who: one.id, ...one.wrapper } : [],
  );
  const duration = {
    ...pace,
    switchMs: pace.switchMs + restartsMs,
    ...(quietMs !== undefined && { quietMs }),
    totalMs: (pace.totalMs + restartsMs + (quietMs ?? 0)) * (counterpartFields.originalLogin?.legs ?? 1),
  };
  return {
    secret,
    ...counterpartFields,
    ...roles,
    ...(wrapped.length > 0 && { wrapped }),
    ...kindFields,
    ...(await showManagedFiles(hub, secret)),
    callers: newest.map(({ address, userAgent, atMs }) => ({ address, userAgent, at: toTime(atMs) })),
    ...(await showUnconnectedCallers(hub, secret, evidence.participants)),
    ...(await findListeningProcesses(hub, secret, evidence.participants)),
    ...(restarts.length > 0 && { restarts }),
    ...(cutoverPlan && { cutover: cutoverPlan.cutover }),
    ...predictEnd(hub, secret, evidence),
    blockers: sortBlockers(blockers).map(toEvaluatedRow),
    unverified: predictUnverifiedOf(evidence.kind, secret, evidence, nowMs).map(toUnverifiedRow),
    acceptances: evidence.acceptances.map(toAcceptanceRow),
    duration,
  };
}

/**
 * Returns the conditions under which a rotation can start and switch, but cannot finish without an operator: known
 * copies of the current version in files, and verifiers whose only evidence is their own report.
 */
function predictEnd(
  hub: Deps,
  secret: string,
  { participants, kind: { searchedIn } }: Pick<TokenView, 'participants' | 'kind'>,
): Pick<PlanAnswer, 'copies' | 'isSelfReported'> {
  const { current } = hub.secrets.stateOf(secret);
  const rotation: Rotation = { ...imagine(hub, secret), from: current, to: current + 1, phase: 'observe' };
  const present = participants.filter((one) => !isEvicted(one));
  // If this kind of secret is scanned in the accept phase, its copies are already listed among the blockers.
  const copies = (searchedIn.includes('accept') ? [] : present).flatMap(({ id, kind, scan }) => {
    // Ignore copies in processes, because a process may have been connected to Rollcall since the last scan.
    const files = scan?.copies.filter(({ pid }) => pid === undefined) ?? [];
    const reason = kind === 'host' && scan !== null ? findCopy(rotation, { ...scan, copies: files }) : null;
    return reason?.code === 'copy_found' ? toEvaluatedRow({ who: id, sinceMs: rotation.startedAtMs, ...reason }) : [];
  });
  const isSelfReported = !policyOf(hub, secret).unattended && present.some((one) => isOnlySelfReported(one, rotation));
  return { ...(copies.length > 0 && { copies }), ...(isSelfReported && { isSelfReported }) };
}

async function planAuthority(hub: Deps, secret: string): Promise<PlanAnswer> {
  const imagined = imagine(hub, secret);
  const { unverified, heldUntilMs = imagined.startedAtMs, ...prediction } = await predictAuthority(hub, imagined);
  const plan = planFleet(hub, secret, prediction);
  return {
    ...plan,
    unverified: unverified.map(toUnverifiedRow),
    acceptances: (await listAcceptances(hub.db, hub.vault, secret)).map(toAcceptanceRow),
    duration: { ...plan.duration, totalMs: plan.duration.totalMs + heldUntilMs - imagined.startedAtMs },
  };
}

function toAcceptanceRow({ items, atMs, ...decision }: Acceptance): PlanAnswer['acceptances'][number] {
  return { ...decision, who: [...new Set(items.map(({ who }) => who))], at: toTime(atMs) };
}

/**
 * For a rotation that has just started with automatic advancing, returns the first phase in which it will nevertheless
 * wait for an operator, and the reasons. Returns `{}` if no such stop is expected, if automatic advancing is off, or if
 * the secret has no running rotation of a shared token.
 */
export async function showStop(hub: Using<'evidence'>, secret: string): Promise<Pick<StartRotationAnswer, 'willStop'>> {
  const rotation = versionRulesOf(secret).isShared ? await findRunning(hub.db, hub.vault, secret) : undefined;
  if (rotation === undefined || rotation.terms.auto === 'off') return {};
  const evidence = await readEvidence(hub, hub.db, secret, rotation);
  const stop = predictStop(evidence.kind, rotation, evidence);
  if (stop === undefined) return {};
  const { phase, items } = stop;
  const isSelfReported = stop.isSelfReported && !policyOf(hub, secret).unattended;
  if (items.length === 0 && !isSelfReported) return {};
  return { willStop: { phase, unverified: items.map(toUnverifiedRow), isSelfReported } };
}

/**
 * Returns the processes that, according to the latest scans, have a copy of the secret and listen on a port. Such a
 * process is probably a service. Workers on one host with the same name and ports count once. Returns `{}` if no host
 * has scanned its processes.
 */
async function findListeningProcesses(
  hub: Using<'evidence'>,
  secret: string,
  participants: readonly { readonly id: string }[],
): Promise<Pick<PlanAnswer, 'listeningProcesses'>> {
  const dismissed = await listDismissed(hub.db, hub.vault, secret);
  const found = new Map<string, NonNullable<PlanAnswer['listeningProcesses']>[number]>();
  let scanned = 0;
  await inSlices(hub.clock, participants, ({ id: host }) => {
    const entry = hub.registry.get(host);
    const report = entry && hub.scans.of(entry);
    if (report === undefined || report.covered?.processScope === 'none') return;
    scanned += 1;
    for (const copy of report.copies.filter(({ innerOf }) => innerOf === undefined)) {
      if (copy.secret !== secret || findDismissed(dismissed, host, copy) !== undefined) continue;
      for (const one of listListeners(copy)) found.set(`${host} ${one.ports.join()} ${one.name}`, { host, ...one });
    }
  });
  return scanned === 0 ? {} : { listeningProcesses: [...found.values()] };
}

/** Returns the listening programs for a copy: the process that contains it, or the programs that open its file. */
function listListeners({
  place,
  ports = [],
  readers = [],
}: ScanReport['copies'][number]): { name: string; ports: number[] }[] {
  const portOf = (address: string): number => Number(/:(\d{1,5})$/.exec(address)?.[1]);
  const opening = readers
    .filter(({ source, kind }) => source === 'file' && kind !== 'wrapped')
    .map(({ name, addresses = [] }) => ({
      name,
      ports: addresses.map(portOf).filter((port) => port > 0 && port <= 65_535),
    }));
  return [{ name: place, ports }, ...opening].filter((one) => one.ports.length > 0);
}

/** Plans a master key rotation. Only the hub verifies the tokens derived from that key, so nothing is unverified. */
async function planMaster(hub: Deps): Promise<PlanAnswer> {
  const hosts: RegisteredHost[] = [];
  await viewRegistry(hub, hub.db, null, (host) => hosts.push(host));
  const blockers = predictBlockers(hosts, hub.clock.now());
  if (hosts.length === 0) blockers.push({ who: 'registry', code: 'empty_registry', sinceMs: hub.clock.now() });
  return planFleet(
    hub,
    MASTER,
    { hosts: hosts.filter((host) => !isEvicted(host)), blockers },
    hub.settings.gracePeriodMs,
  );
}

/** Builds the plan for a credential that only agents use. All hosts switch in one batch. */
function planFleet(
  hub: Deps,
  secret: string,
  { hosts, blockers }: Prediction,
  observeMs = hub.settings.quietWindowMs,
): PlanAnswer {
  return {
    secret,
    services: [],
    listeners: [REPLICA],
    senders: hosts.map(({ id }) => id),
    assumedSenders: [],
    callers: [],
    blockers: blockers.map(toEvaluatedRow),
    unverified: [],
    acceptances: [],
    duration: estimate(hub, hosts, Math.max(1, hosts.length), observeMs),
  };
}

/** Returns the batch sizes and the estimated durations. `restarting` counts the hosts that restart a program. */
function estimate(
  hub: Deps,
  senders: Prediction['hosts'],
  batch: number,
  observeMs: number,
  restarting = 0,
): PlanAnswer['duration'] {
  const hosts = senders.length;
  const wakesHosts = wakesAll(hub, senders);
  return {
    ...(batch === GROWING_BATCH
      ? { batch: 1, largestBatch: Math.min(grownBatch(hosts, hosts), hosts - restarting + 1) }
      : { batch }),
    ...estimateDuration({ hosts, batch, heartbeatMs: hub.settings.heartbeatMs, observeMs, wakesHosts, restarting }),
  };
}

/** Returns whether the hub can wake each of these hosts that is online. */
function wakesAll(hub: Deps, hosts: Prediction['hosts']): boolean {
  const online = hosts.filter(({ fresh }) => fresh);
  // A replica sees only its own wake-up connections. If there are other replicas, assume that a host is connected to
  // one of them if its agent has the same version as this hub.
  const isWakeable = ({ id }: { readonly id: string }) =>
    hub.wakeups.isConnected(id) || (hub.replicas.others().length > 0 && hub.registry.get(id)?.agentVersion === version);
  return online.length > 0 && online.every(isWakeable);
}
