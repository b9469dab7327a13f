/**
 * Builds the description of a secret that `secret show`, `secret list` and the commands that change a secret return:
 * its versions, who uses it, and any problems. The description never contains a value.
 */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { deadlineInForce } from '@rollcall/core/internal/awaited-value';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import { mayLoseKey } from '@rollcall/core/internal/uses';
import { destroyAtMs, isEnabled, isLeaked, isRunning, phases, type Rotation } from '@rollcall/core/rotation';
import type { RefusedCallerRow, SecretRow } from '@rollcall/protocol';
import { findEnding, findRecorded } from '../../continuity/lost-changes/lost-rotations.ts';
import { showRestoreGap } from '../../continuity/lost-changes/restore-gap.ts';
import { readAhead } from '../../database/read-ahead.ts';
import type { Db } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { type RevertedHub, showReverted } from '../../fleet/liveness/show-reverted.ts';
import { toTime, toTimeOrNull } from '../../http/to-time.ts';
import type { Hub } from '../../hub.ts';
import type { AheadHub, GapHub } from '../../secrets/assignments/hosts-ahead.ts';
import { listParticipants, showParticipant } from '../../secrets/assignments/participants.ts';
import { toRefusedCallers } from '../../secrets/evidence/show-refused.ts';
import { findIssuer, showIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { showDetour, withEarlierPasswords } from '../../secrets/issued-login/show-login.ts';
import { findRotation, listRotationsOf } from '../../secrets/rotation/rotations.ts';
import { dataNeedOf } from '../../secrets/versions/data-need.ts';
import { showInnerTokens } from '../../secrets/versions/inner-tokens.ts';
import { readSuspectBelow } from '../../secrets/versions/lost-history.ts';
import { showOldValues } from '../../secrets/versions/old-values.ts';
import { findSecret, listSecretNames, listVersions, type VersionRecord } from '../../secrets/versions/secrets.ts';
import { showUnconfirmed } from '../../secrets/versions/unconfirmed-hosts.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import { showDeclaration } from './show-declaration.ts';
import { showStores } from './show-stores.ts';

type SecretHub = RevertedHub & GapHub & Pick<Hub, 'clock' | 'epoch' | 'trust' | 'callers' | 'refused'>;

/**
 * Returns the description of a secret, including the hosts that have reverted to an older version. For a shared token,
 * it also lists the declaration, stores, issuer, and accepted and refused callers. Throws `secret_unknown`.
 */
export async function showSecret(hub: SecretHub, db: Db, name: string): Promise<SecretRow> {
  const ending = await findEnding(hub, name);
  const row = {
    ...(await showVersions(hub, db, name)),
    ...(await showReverted(hub, db, name)),
    ...(ending && { ending }),
  };
  if (!versionRulesOf(name).keepsDisabledVersions) return row;
  const recent = await hub.callers.recent(db, name);
  const refused = row.versions.flatMap(({ version }) => toRefusedCallers(hub, name, version));
  return {
    ...row,
    ...(await showDeclaration(hub, db, name)),
    ...(await showOldValues(hub, db, name)),
    ...(await showDetour(hub, db, row)),
    ...(await showStores(hub, db, name)),
    ...showIssuer(name, await findIssuer(hub, db, name), hub.clock.now(), hub.secrets.rotation(name)),
    ...(await showInnerTokens(hub, name)),
    ...(await showUnconfirmed(hub, name)),
    ...(await showRestoreGap(hub, name)),
    ...(await showOutdatedFiles(hub, row)),
    recentCallers: recent.map(({ atMs, ...caller }) => ({ ...caller, lastAt: toTime(atMs) })),
    refusedCallers: await evaluateRefused(hub, db, name, refused),
  };
}

/**
 * Returns the refused callers with the facts that show whether `secret enable` can help each, such as whether its
 * version has leaked. Returns them unchanged if the secret's rotations are unreadable.
 */
export async function evaluateRefused(
  hub: Pick<Hub, 'vault' | 'epoch' | 'secrets' | 'trust'>,
  db: Db,
  secret: string,
  callers: RefusedCallerRow[],
): Promise<RefusedCallerRow[]> {
  const rotations = callers.length === 0 ? [] : await awaitOrUnreadable(listRotationsOf(db, hub.vault, secret));
  if (rotations === 'unreadable') return callers;
  const hasLeaked = (version: number) => isLeaked(version, rotations) || findRecorded(hub, secret, version)?.isLeaked;
  const marked = callers.map((caller) => (hasLeaked(caller.version) ? { ...caller, isLeaked: true } : caller));
  return withEarlierPasswords(hub, db, secret, marked, hasLeaked);
}

async function showVersions({ vault, clock, trust, secrets }: SecretHub, db: Db, name: string): Promise<SecretRow> {
  const secret = await findSecret(db, vault, name);
  if (secret === undefined) throw new RollcallError('secret_unknown', { secret: name });
  const rotation = await findRotation(db, vault, name);
  const stored = await listVersions(db, vault, name);
  const suspectBelow = stored.some(({ state }) => state === 'disabled') ? await readSuspectBelow(db, vault, name) : 0;
  const versions = stored.map((version) => {
    const row = {
      version: version.version,
      scheme: version.scheme?.name ?? 'token',
      createdAt: toTime(version.createdAtMs),
      ...stateAndTimes(version, rotation, clock.now(), !mayLoseKey(dataNeedOf({ secrets }, name), { by: 'retention' })),
      ...(version.state === 'disabled' && version.version < suspectBelow && { mayHaveLeaked: true }),
    };
    const hasEnded = row.state === 'disabled' || Date.parse(row.verifyUntil ?? '') <= clock.now();
    const isRevoked = !hasEnded && version.value !== undefined && trust.refuses(version.value);
    return isRevoked ? { ...row, verifyUntil: null, revoked: true } : row;
  });
  if (!versionRulesOf(name).isShared) return { name, versions };
  const participants = await listParticipants(db, vault, name);
  return {
    name,
    versions,
    usedBy: participants.map(showParticipant),
    weak: secret.weak,
  };
}

/** Returns the descriptions of all secrets. */
export async function listSecretRows(hub: SecretHub & Pick<Hub, 'db'>): Promise<SecretRow[]> {
  const rows: SecretRow[] = [];
  const names = await listSecretNames(hub.db);
  for (const [name, db] of readAhead(hub.db, names, hub.registry.size)) {
    try {
      rows.push(await showSecret(hub, db, name));
    } catch (error) {
      // Someone has deleted it since the names were read.
      if (!isRollcallError(error, 'secret_unknown')) throw error;
    }
  }
  return rows;
}

function stateAndTimes(
  version: VersionRecord,
  rotation: Rotation | undefined,
  nowMs: number,
  isKept: boolean,
): Pick<SecretRow['versions'][number], 'state' | 'verifyUntil' | 'destroyAt'> {
  if (isEnabled(version, nowMs)) return { state: 'enabled', verifyUntil: toTimeOrNull(version.enabledUntilMs) };
  if (version.state === 'disabled') {
    return { state: 'disabled', verifyUntil: null, ...(!isKept && { destroyAt: toTime(destroyAtMs(version)) }) };
  }
  const deadlineMs = version.version === rotation?.from ? deadlineOf(version, rotation) : null;
  return { state: stateOf(version, rotation), verifyUntil: toTimeOrNull(deadlineMs) };
}

function deadlineOf({ secret, state }: VersionRecord, rotation: Rotation): number | null {
  const isAccepted = versionRulesOf(secret).hasGracePeriod ? state === 'previous' : isRunning(rotation);
  return isAccepted ? deadlineInForce(rotation) : null;
}

/**
 * Returns the state to show for a version. During the rotation of a shared token, `current` is the version that callers
 * are assigned to send, although in the database the old version stays current until the rotation finishes.
 */
function stateOf({ secret, version, state }: VersionRecord, rotation: Rotation | undefined): VersionRecord['state'] {
  if (state === 'destroyed' || versionRulesOf(secret).hasGracePeriod || rotation === undefined || !isRunning(rotation))
    return state;
  // Callers have not returned to the old version yet, so the stored states are right.
  if (rotation.phase === 'reverting' && state === (version === rotation.to ? 'current' : 'next')) return state;
  const sent = phases[rotation.phase].callerSends.after === 'new' ? rotation.to : rotation.from;
  if (version === sent) return 'current';
  return rotation.phase === 'planned' || rotation.phase === 'accept' ? 'next' : 'previous';
}

/**
 * While an old version is enabled, lists the token files whose programs may still send it. Uses the last report of each
 * active host, so an offline host is listed until it reports the current version.
 */
async function showOutdatedFiles(
  { clock, registry, reports }: AheadHub,
  { name: secret, versions }: SecretRow,
): Promise<Pick<SecretRow, 'outdatedFiles'>> {
  if (!versions.some(({ state }) => state === 'enabled')) return {};
  const current = versions.find(({ state }) => state === 'current')?.version;
  const outdatedFiles: NonNullable<SecretRow['outdatedFiles']> = [];
  await inSlices(clock, registry.cached(), ({ id: host, status, incarnation }) => {
    if (status !== 'active') return;
    for (const { secret: of, name, path, problem, holds } of reports.of(host, incarnation).tokenFiles) {
      if (of !== secret || holds === current || problem === 'token_file_dropped') continue;
      outdatedFiles.push({ host, name, ...(path && { path }), problem: problem ?? 'outdated' });
    }
  });
  return outdatedFiles.length === 0 ? {} : { outdatedFiles: outdatedFiles.sort((a, b) => (a.host < b.host ? -1 : 1)) };
}
