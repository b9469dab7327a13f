/**
 * Rotates Rollcall's certificate authority to a new intermediate, under the same root or a new one. Hosts first receive
 * a trust bundle that includes the new root. The new intermediate then starts to issue, and hosts replace their
 * certificates. Finally the hub stops trusting the old intermediate. The rotation does not wait for hosts that are
 * "asleep": those that have long been offline and have no valid certificate from the old intermediate.
 */

import { encodeHex, equalBytes } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { evaluateAuthorityItems, findRecentJwtKey, findUnprobedServers } from '@rollcall/core/internal/unverified';
import { limits } from '@rollcall/core/limits';
import { hasMissedHeartbeats, isUnsynchronized } from '@rollcall/core/liveness';
import {
  AUTHORITY,
  type AuthorityHost,
  type AuthorityObservations,
  authorityStateOf,
  type Blocker,
  continuesAutomatically,
  decideAuthorityStart,
  findAuthorityBlockers,
  hasEveryoneSwitched,
  hasLeftOutgoing,
  isDisableDue,
  needsFix,
  outgoingVersion,
  type Rotation,
  shortenDeadline,
  sortBlockers,
  splitAuthorityHosts,
  type Unverified,
  waitsForOperator,
} from '@rollcall/core/rotation';
import { parseCertificate } from '@rollcall/x509';
import { presenceOf } from '../../access/authentication/strongest-credential.ts';
import type { Db } from '../../database/schema.ts';
import { nullIfNever } from '../../fleet/registry/host-entry.ts';
import { toTime, toTimeOrNull } from '../../http/to-time.ts';
import type { Basics, Caches } from '../../hub.ts';
import {
  type AuthorityRecord,
  issuingOf,
  keyIdOf,
  listAuthorities,
  toAuthorityRecord,
  writeAuthority,
} from '../../keys/authority/authorities.ts';
import { redeemAuthorityRequest } from '../../keys/authority/authority-request.ts';
import { hasIssuedJwts, mayHaveKeyReaders } from '../../keys/authority/issued-jwts.ts';
import { bundleIdOf, isRevokedRoot } from '../../keys/authority/live-authorities.ts';
import { listHolders } from '../../keys/certificates/certificates.ts';
import { listCertifiedHosts } from '../../keys/revocations/find-revocations.ts';
import { listAcceptances } from '../../secrets/rotation/acceptances.ts';
import { insertRotation } from '../../secrets/rotation/rotations.ts';
import type { ObservedRotation, Prediction, Rotator, StartInput } from '../../secrets/rotation/rotator.ts';
import { decideStrictness } from '../../secrets/shared-tokens/strictness.ts';

interface AuthorityView extends ObservedRotation, AuthorityObservations {
  readonly versions: readonly AuthorityRecord[];
  readonly unverified: readonly Unverified[];
  /**
   * The hub does not advance by itself before this time, so that verifiers can fetch the new JWT key. An operator can
   * advance earlier.
   */
  readonly heldUntilMs?: number | undefined;
}

/** The implementation of `Rotator`, the interface through which the rotation job drives each kind of rotation. */
export const authorityRotator: Rotator<AuthorityView> = {
  check: checkStart,

  async start(hub, tx, latest, input) {
    const { intermediate, root, privateKeyPkcs8 } = await redeemAuthorityRequest(hub, tx, input.chain);
    const rotation = await checkStart(hub, tx, latest, input, root.der);
    const fields = { version: rotation.to, state: 'trusted', root: root.der } as const;
    const record = toAuthorityRecord(hub.vault, { certificateDer: intermediate.der, privateKeyPkcs8 }, fields);
    await writeAuthority(tx, hub.vault, record, rotation.startedAtMs);
    await insertRotation(tx, hub.vault, rotation);
    const keys = { root: keyIdOf(root.der), intermediate: keyIdOf(intermediate.der) };
    const terms = { deadline: toTimeOrNull(input.deadlineMs), auto: rotation.terms.auto };
    return { rotation, details: { ...keys, notAfter: toTime(intermediate.notAfterMs), ...terms } };
  },

  // There is nothing to probe, because heartbeats provide all the evidence.
  observe: async () => undefined,

  view: viewAuthority,

  hostsAsleep: ({ rotation, hosts }) => splitAuthorityHosts(rotation, hosts).asleep.map(({ id }) => id),

  describeProgress({ rotation, hosts, changesRoot }) {
    const { awake, asleep } = splitAuthorityHosts(rotation, hosts);
    const isSwitched = hasEveryoneSwitched(rotation);
    const withBundle = awake.filter(({ hasBundle, isReloading }) => isSwitched || (hasBundle && !isReloading)).length;
    const progress = {
      accepting: changesRoot ? withBundle : awake.length,
      switched: rotation.phase === 'accept' ? 0 : withBundle,
      proven: awake.filter((host) => isSwitched || hasLeftOutgoing(rotation, host)).length,
      total: awake.length,
    };
    const oldUses = { lastAt: null, count: 0, sources: [] };
    return { progress, oldUses, callersBehind: [], asleep: asleep.map(({ id }) => id) };
  },

  whyDisableNow: ({ rotation }, nowMs) => (isDisableDue(rotation, nowMs) ? 'deadline' : null),

  // There are no batches. The trust bundle tells all hosts to switch, and their heartbeats spread the requests over
  // time.
  planBatch: ({ rotation }) => ({ kind: 'switch', participants: [], canary: rotation.canary }),

  continuesAutomatically: ({ rotation, blockers, unverified, heldUntilMs }) =>
    heldUntilMs === undefined &&
    continuesAutomatically(rotation, blockers, []) &&
    !waitsForOperator(rotation, unverified),

  switchParticipants: async () => undefined,

  async enter(hub, tx, { versions }, after) {
    for (const record of versions) {
      const state = authorityStateOf(after, record.version);
      if (state === record.state) continue;
      const key_ciphertext = state === 'issuing' || state === 'trusted' ? record.key_ciphertext : null;
      await writeAuthority(tx, hub.vault, { ...record, state, key_ciphertext }, hub.clock.now());
    }
  },

  reissue: async () => false,

  deadline: ({ rotation }) => rotation.terms.deadlineMs,

  hostsBehind,

  participants: ({ hosts }) => hosts.map(({ id }) => id),

  decideDeadline(hub, view, input) {
    const { heartbeatMs } = hub.settings;
    const affected = { stranded: hostsBehind(view), participants: view.hosts.map(({ id }) => id) };
    const rotation = shortenDeadline(view.rotation, { ...input, heartbeatMs }, affected, hub.clock.now());
    return { rotation, details: { until: toTimeOrNull(rotation.terms.deadlineMs), excluded: rotation.excluded } };
  },
};

/** Returns the rotation that would start, or throws if it may not. Without `root`, assumes a new root. */
async function checkStart(
  hub: Caches,
  db: Db,
  latest: Rotation | null,
  { exclude, reason, deadlineMs, auto = 'off' }: StartInput,
  root?: Uint8Array,
): Promise<Rotation> {
  const records = await listAuthorities(db, hub.vault);
  const hosts: string[] = [];
  await hub.registry.visitAll(db, ({ id }) => void hosts.push(id));
  const id = `r-${encodeHex(hub.random(6))}`;
  const { heartbeatMs } = hub.settings;
  return decideAuthorityStart(
    latest,
    { id, reason, exclude, deadlineMs, auto, heartbeatMs, deadlineMaxMs: limits.deadlineMaxMs },
    {
      from: issuingOf(records).version,
      to: (records.at(-1)?.version ?? 0) + 1,
      root: root === undefined ? 'other' : classifyRoot(hub, records, root),
      hosts,
    },
    hub.clock.read(),
  );
}

/**
 * Returns the hosts, blockers and unverified items that a rotation would have now, without starting one. Assumes a new
 * root, so that every host needs a new trust bundle and a new certificate.
 */
export async function predictAuthority(
  hub: Caches,
  imagined: Rotation,
  db: Db = hub.db,
): Promise<Prediction & Pick<AuthorityView, 'unverified' | 'heldUntilMs'>> {
  const { version } = issuingOf(await listAuthorities(db, hub.vault));
  const rotation = { ...imagined, from: version, to: version };
  const { hosts, heldUntilMs } = await viewAuthority(hub, db, rotation);
  const blockersIn = (phase: Rotation['phase'], state: Partial<AuthorityHost>): readonly Blocker[] => {
    const observations = { hosts: hosts.map((host) => ({ ...host, ...state })), changesRoot: true };
    return findAuthorityBlockers({ ...rotation, phase }, observations, hub.settings, hub.clock.now());
  };
  const blockers = [
    ...blockersIn('accept', { hasBundle: false }),
    ...blockersIn('switch', { hasBundle: true, isReissuing: true }),
  ];
  const observing = { ...rotation, phase: 'observe' } as const;
  return {
    hosts: splitAuthorityHosts(rotation, hosts).awake,
    blockers: sortBlockers(blockers.filter(needsFix)),
    unverified: await evaluateItems(hub, db, observing, findUnprobedServers(observing, hosts)),
    heldUntilMs,
  };
}

async function evaluateItems(
  hub: Caches,
  db: Db,
  rotation: Rotation,
  items: ReturnType<typeof findUnprobedServers>,
): Promise<readonly Unverified[]> {
  if (items.length === 0) return [];
  return evaluateAuthorityItems(rotation, items, {
    isStrict: !decideStrictness({ setting: hub.settings.unverified }).authorityOnlyWarns,
    acceptances: await listAcceptances(db, hub.vault, AUTHORITY),
    poolOf: (host) => hub.registry.get(host)?.pool,
  });
}

function classifyRoot({ trust }: Basics, records: readonly AuthorityRecord[], root: Uint8Array) {
  const states = records.filter((record) => keyIdOf(record.root) === keyIdOf(root)).map(({ state }) => state);
  if (states.includes('leaked') || isRevokedRoot(trust, root)) return 'revoked';
  return states.includes('issuing') ? 'current' : 'other';
}

/** Returns the hosts that the rotation waits for and that still depend on the outgoing authority. */
function hostsBehind({ rotation, hosts }: AuthorityView): readonly string[] {
  const { awake } = splitAuthorityHosts(rotation, hosts);
  return awake.filter((host) => !hasLeftOutgoing(rotation, host)).map(({ id }) => id);
}

async function viewAuthority(hub: Caches, db: Db, rotation: Rotation): Promise<AuthorityView> {
  const records = await listAuthorities(db, hub.vault);
  const versionOf = (wanted: number): AuthorityRecord => {
    const record = records.find(({ version }) => version === wanted);
    if (record === undefined)
      throw new RollcallError('store_unreadable', { table: 'authorities', row: String(wanted) });
    return record;
  };
  const from = versionOf(rotation.from);
  const to = versionOf(rotation.to);
  const { nowMs, monotonicMs } = hub.clock.read();
  const outgoing = keyIdOf(versionOf(outgoingVersion(rotation)).certificate);
  const { expiries, servers } = await listHolders(db, outgoing, nowMs, hub.registry.only);
  const certified = rotation.phase === 'accept' ? await listCertifiedHosts(db, nowMs, hub.registry.only) : undefined;
  const bundleId = bundleIdOf(records);
  const hosts: AuthorityHost[] = [];
  await hub.registry.visitAll(db, (entry) => {
    const { fresh, lacksCertificate } = presenceOf(hub, entry, monotonicMs);
    // The hub still accepts a certificate that expired together with its authority.
    const usesOutgoing = fresh && entry.certificate?.authority === outgoing;
    hosts.push({
      id: entry.id,
      // A host with a corrupt row may be running, so the rotation waits for it.
      status: entry.status === 'unreadable' ? 'active' : entry.status,
      fresh,
      lacksCertificate,
      isSilent: hasMissedHeartbeats(entry, monotonicMs),
      lastSeenAtMs: nullIfNever(entry.lastSeenAt),
      hasBundle: entry.bundleId === bundleId,
      // After a restart, the hub does not know whether an offline host keeps a revocation list, so it assumes that of
      // each host with a certificate.
      checksPeers: entry.revocations !== undefined || (!fresh && certified?.has(entry.id) === true),
      isService: entry.identities.length > 0,
      isReissuing: entry.isReissuing,
      isClockWrong: isUnsynchronized(entry.skewMs),
      isReloading: entry.isReloading,
      unprovenServers: entry.unprovenServers ?? (servers.has(entry.id) ? 'unknown' : []),
      outgoingUntilMs: expiries.get(entry.id) ?? (usesOutgoing ? nowMs : null),
    });
  });
  const observations = { hosts, changesRoot: !equalBytes(from.root, to.root) };
  const blockers = findAuthorityBlockers(rotation, observations, hub.settings, nowMs);
  const recentKey = findRecentJwtKey(rotation, parseCertificate(from.certificate).notAfterMs, nowMs);
  const isHeld = recentKey !== undefined && (await hasIssuedJwts(db, hub.vault)) && (await mayHaveKeyReaders(hub, db));
  const hold = isHeld ? recentKey : undefined;
  const unverified = await evaluateItems(hub, db, rotation, findUnprobedServers(rotation, hosts).concat(hold ?? []));
  return { ...observations, rotation, blockers, unverified, heldUntilMs: hold?.untilMs, versions: [from, to] };
}
