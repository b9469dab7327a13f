/**
 * Disables an auth method (`shared-token` or `host-token`) for the fleet, using the phases of a rotation. The hub waits
 * until every host authenticates with a stronger method and the old one has been unused for the quiet window. It then
 * rejects the method, and confirms that with a test request to itself. Nothing is sent to hosts.
 */

import {
  type DisablingObservations,
  decideAuthMethod,
  decideDisabling,
  decideDisablingDeadline,
  disabledBy,
  findDisablingBlockers,
  hostsNeeding,
  isAffected,
  noPolicy,
  replacementsOf,
} from '@rollcall/core/auth-methods';
import { decodeUtf8, encodeHex } from '@rollcall/core/bytes';
import { deriveHostKeys, encodeToken } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import {
  type Blocker,
  continuesAutomatically,
  isDisableDue,
  isRunning,
  type Rotation,
  startEvidence,
} from '@rollcall/core/rotation';
import type { Db } from '../../database/schema.ts';
import { toTime, toTimeOrNull } from '../../http/to-time.ts';
import type { Caches, Using } from '../../hub.ts';
import { REPLICA } from '../../secrets/evidence/evidence.ts';
import { ANY_VERSION } from '../../secrets/evidence/record-uses.ts';
import { insertRotation } from '../../secrets/rotation/rotations.ts';
import {
  type Prediction,
  type RotationProgress,
  type Rotator,
  withoutExcluded,
} from '../../secrets/rotation/rotator.ts';
import { kindOfSecret } from '../../secrets/versions/kind-of.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { writeFleetRule } from '../manage-access/decide-auth-method.ts';
import { observeAuthMethods } from '../manage-access/show-auth-methods.ts';

interface DisablingView extends DisablingObservations {
  readonly rotation: Rotation;
  readonly blockers: readonly Blocker[];
}

/** The implementation of `Rotator`, the interface through which the rotation job drives each kind of rotation. */
export const authMethodRotator: Rotator<DisablingView> = {
  async check(hub, db, latest, input) {
    const { exclude, reason, deadlineMs, auto = 'off' } = input;
    const id = `r-${encodeHex(hub.random(6))}`;
    const { heartbeatMs } = hub.settings;
    const request = {
      id,
      secret: input.secret,
      reason,
      exclude,
      deadlineMs,
      auto,
      heartbeatMs,
      deadlineMaxMs: limits.deadlineMaxMs,
    };
    return decideDisabling(latest, request, await observeAuthMethods(hub, db), hub.clock.read());
  },

  async start(hub, tx, latest, input) {
    const rotation = await authMethodRotator.check(hub, tx, latest, input);
    await insertRotation(tx, hub.vault, rotation);
    return { rotation, details: { deadline: toTimeOrNull(input.deadlineMs), auto: rotation.terms.auto } };
  },

  observe: probeDisabling,

  hasPassedOwnProbe,

  view: viewDisabling,

  describeProgress,

  whyDisableNow: ({ rotation }, nowMs) => (isDisableDue(rotation, nowMs) ? 'deadline' : null),

  // The hub sends nothing to hosts.
  planBatch: ({ rotation }) => ({ kind: 'switch', participants: [], canary: rotation.canary }),

  // Pass no participants, because the hub saw all of this evidence itself and relies on no agent's report.
  continuesAutomatically: ({ rotation, blockers }) => continuesAutomatically(rotation, blockers, []),

  switchParticipants: async () => undefined,

  async enter(hub, tx, _view, after) {
    if (after.phase !== 'disable') return;
    const reason = `Disabled by the rotation ${after.id}, which excluded ${after.excluded.length} hosts.`;
    const rule = { isAccepted: false, reason, sinceMs: hub.clock.now() };
    await writeFleetRule(hub, tx, disabledBy(after), rule);
  },

  reissue: async () => false,

  deadline: ({ rotation }) => rotation.terms.deadlineMs,

  hostsBehind: ({ rotation, fleet, hosts }) =>
    hostsNeeding(disabledBy(rotation), fleet, hosts).filter((id) => !rotation.excluded.includes(id)),

  participants: ({ hosts }) => hosts.map(({ id }) => id),

  decideDeadline(hub, view, input) {
    const { heartbeatMs } = hub.settings;
    const rotation = decideDisablingDeadline(view.rotation, { ...input, heartbeatMs }, view, hub.clock.now());
    return {
      rotation,
      details: { until: toTimeOrNull(rotation.terms.deadlineMs), excluded: rotation.excluded },
    };
  },
};

/**
 * Returns the hosts and blockers that disabling the method would have now, for `rotation plan`. It evaluates the switch
 * phase, which has every requirement that does not depend on recorded uses.
 */
export async function predictDisabling(hub: Using<'evidence'>, imagined: Rotation): Promise<Prediction> {
  const nowMs = hub.clock.now();
  const observations = {
    ...(await observeAuthMethods(hub, hub.db)),
    evidence: startEvidence(REPLICA, nowMs),
    probe: null,
  };
  const blockers = findDisablingBlockers({ ...imagined, phase: 'switch' }, observations, hub.settings, nowMs);
  return { hosts: observations.hosts, blockers };
}

async function viewDisabling(hub: Using<'evidence'>, db: Db, rotation: Rotation): Promise<DisablingView> {
  const authMethods = await observeAuthMethods(hub, db);
  const found = hub.probes.find(rotation.secret, REPLICA, probedStateOf(rotation));
  const probe =
    found === null
      ? null
      : { isRefused: found.refuses.includes(rotation.from), isControlled: found.accepts.includes(rotation.to) };
  // Showing a finished rotation must not start recording uses again.
  const evidence = isRunning(rotation)
    ? hub.evidence.watch(rotation.secret, ANY_VERSION)
    : startEvidence(REPLICA, hub.clock.now());
  const observations = { ...authMethods, evidence, probe };
  const { quietWindowMs } = hub.settings;
  const blockers = findDisablingBlockers(rotation, observations, { quietWindowMs }, hub.clock.now());
  return { ...observations, rotation, blockers };
}

/**
 * In the disable phase, the hub sends a valid token to its own listener and expects a refusal. The phase ends only
 * after this probe has passed. Do not call this in a transaction, because the hub waits for its own answer.
 */
async function probeDisabling(hub: Using<'evidence'>, rotation: Rotation): Promise<void> {
  if (hasPassedOwnProbe(hub, rotation)) return;
  const { secret, from, to } = rotation;
  try {
    const { isRefused, isControlled } = await probeOwnListener(hub, rotation);
    const found = { accepts: isControlled ? [to] : [], refuses: isRefused ? [from] : [], randomRefused: true };
    hub.probes.write(secret, REPLICA, probedStateOf(rotation), found);
  } catch (error) {
    const { code = 'internal' } = error as { readonly code?: string };
    hub.log.warn('the hub could not verify that it rejects the disabled auth method; run `rollcall hub status`', {
      rotation: rotation.id,
      code,
    });
  }
}

/** Returns `false` only in the disable phase, until this replica's probe has passed. */
function hasPassedOwnProbe({ probes }: Using<'evidence'>, rotation: Rotation): boolean {
  const { secret, phase, from, to } = rotation;
  const known = probes.find(secret, REPLICA, probedStateOf(rotation));
  return phase !== 'disable' || (known?.refuses.includes(from) === true && known.accepts.includes(to));
}

/** Returns whether the hub refuses the method (`isRefused`), and whether it accepts the control (`isControlled`). */
async function probeOwnListener(
  hub: Using<'evidence'>,
  rotation: Rotation,
): Promise<{ isRefused: boolean; isControlled: boolean }> {
  const method = disabledBy(rotation);
  const { text, host } =
    method === 'shared-token' ? { text: findSharedToken(hub), host: undefined } : findHostToken(hub);
  if (text !== undefined) {
    // The second request is the control. It sends the same token marked as a probe, for which auth methods are not
    // checked. If it is accepted, the first request was rejected for its auth method, and not for a wrong token.
    const isRefused = (await hub.ask.replica(text, 'caller', host)) === 'refused';
    return { isRefused, isControlled: (await hub.ask.replica(text, 'probe', host)) === 'accepted' };
  }
  // Without a token there is nothing to send. The hub checks the rule that it applies to requests.
  const verdict = decideAuthMethod(method, hub.registry.fleetAuthMethods, noPolicy);
  return { isRefused: verdict === 'refused', isControlled: true };
}

/**
 * Returns any shared token that the hub checks itself. Which one does not matter, because all use the same auth method.
 */
function findSharedToken({ secrets }: Caches): string | undefined {
  for (const secret of secrets.tokens()) {
    if (kindOfSecret(secrets, secret).isCheckedElsewhere) continue;
    const version = secrets.accepts(secret)[0];
    if (version !== undefined) return decodeUtf8(secrets.read(secret, version).value.reveal());
  }
  return undefined;
}

/**
 * Returns the derived token of any active host to which the fleet's rule applies, or an empty object if there is none.
 */
function findHostToken({ registry, secrets }: Caches): { readonly text?: string; readonly host?: string } {
  const entry = registry
    .entries()
    .find(({ status, authMethods }) => status === 'active' && authMethods['host-token'] === undefined);
  const [version] = secrets.accepts(MASTER);
  if (entry === undefined || version === undefined) return {};
  const keys = deriveHostKeys(secrets.masterKey(version), entry.id, entry.incarnation, ['heartbeat']);
  return { text: encodeToken('rcb', keys['heartbeat'] as Uint8Array), host: entry.id };
}

/** Returns the key under which a probe result is stored. It differs for each phase, so earlier results do not count. */
function probedStateOf({ id, phaseStartedAtMs }: Rotation): string {
  return `${id} ${phaseStartedAtMs}`;
}

/** For an auth method, `accepting` counts hosts that may use a stronger one, and `switched` those that do. */
function describeProgress(view: DisablingView): RotationProgress {
  const { rotation, fleet, hosts, evidence } = view;
  const method = disabledBy(rotation);
  const participants = withoutExcluded(hosts, rotation).filter((host) => isAffected(method, host));
  const allowed = participants.filter(({ policy }) => replacementsOf(method, fleet, policy).length > 0);
  const seen = participants.length - hostsNeeding(disabledBy(rotation), fleet, participants).length;
  const newest = evidence.sources[0];
  return {
    progress: { accepting: allowed.length, switched: seen, proven: seen, total: participants.length },
    oldUses: {
      lastAt: newest === undefined ? null : toTime(newest.atMs),
      count: evidence.uses,
      sources: evidence.sources.map(({ atMs, ...source }) => ({ ...source, at: toTime(atMs) })),
    },
    callersBehind: [],
  };
}
