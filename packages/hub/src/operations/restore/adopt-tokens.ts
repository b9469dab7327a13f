/**
 * Implements `secret adopt`. After a restore from a backup, hosts may use newer versions of a shared token than the hub
 * knows. To adopt is to take these versions over, either from what hosts send back to the hub or from one host's
 * `tokens.json`. A majority of the hosts must confirm each version, so that one compromised host cannot plant a token.
 * The rules are in core's `decideAdoption`.
 */

import { decodeUtf8, encodeHex, equalBytes, utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { type HostTokens, rankCandidates } from '@rollcall/core/internal/lost-tokens';
import { mayLoseKey } from '@rollcall/core/internal/uses';
import { assertSuccessor } from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import { refusalAt } from '@rollcall/core/pins';
import {
  assertNoRestoreGap,
  decideAdoption,
  isRehearsal,
  isRunning,
  type OfferedVersion,
  type Rotation,
  type TokenHolder,
} from '@rollcall/core/rotation';
import { createTokenVerifier } from '@rollcall/core/verify';
import type { AdoptTokensAnswer, AdoptTokensBody } from '@rollcall/protocol';
import { type Actor, appendAudit } from '../../audit/audit.ts';
import { throwWithEnding } from '../../continuity/lost-changes/lost-rotations.ts';
import { findRestoreGap } from '../../continuity/lost-changes/restore-gap.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import type { Basics, Hub, Using } from '../../hub.ts';
import { listInformedHolders, reportsAhead, reserveLostNumbers } from '../../secrets/assignments/hosts-ahead.ts';
import { digestsOf } from '../../secrets/assignments/value-digests.ts';
import type { VersionDigest } from '../../secrets/evidence/host-reports.ts';
import { supersede } from '../../secrets/rehearsals/step-rehearsal.ts';
import { listRotationsOf } from '../../secrets/rotation/rotations.ts';
import { recordRotation, storeRotation } from '../../secrets/rotation/write.ts';
import { endVersions } from '../../secrets/shared-tokens/token-rotator.ts';
import { dataNeedOf } from '../../secrets/versions/data-need.ts';
import { kindOfSecret } from '../../secrets/versions/kind-of.ts';
import {
  createVersion,
  disableVersion,
  findSecretByDigest,
  listVersions,
  MASTER,
  readSecret,
  type VersionRecord,
  writeVersion,
} from '../../secrets/versions/secrets.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import { refresh } from '../../transactions/refresh.ts';
import { propagate } from '../manage-secrets/disabled-versions.ts';
import { showSecret } from '../manage-secrets/show-secret.ts';
import { readLostTokens } from './collect-lost-tokens.ts';
import { resumeKeyRotation } from './resume-key-rotation.ts';

/** The tokens that hosts have sent back to the hub, by host. */
type Returned = ReadonlyMap<string, HostTokens>;

/**
 * Adopts the best-ranked set of tokens from the hosts' replies that passes the checks of `adopt`. `send` limits the
 * choice to sets in which callers send that version. If none passes, throws the first refusal, or `no_host_ahead` if
 * there was no candidate.
 */
export async function adoptFromHosts(
  hub: Using<'evidence' | 'keys'>,
  secret: string,
  { send, dryRun = false }: { readonly send?: number; readonly dryRun?: boolean },
  actor: Actor,
): Promise<AdoptTokensAnswer & { send: number }> {
  // A transaction first loads the reports that other replicas have stored.
  await transact(hub.db, (tx) => readSecret(hub, tx, secret));
  const returned = await readLostTokens(hub, secret);
  let refusal: RollcallError | undefined;
  for (const tokens of rankCandidates(returned.values()).filter((one) => send === undefined || one.send === send)) {
    try {
      return { ...(await adopt(hub, secret, { ...tokens, dryRun }, returned, actor)), send: tokens.send };
    } catch (error) {
      if (!isRollcallError(error) || error.row.status >= 500) throw error;
      refusal ??= error;
    }
  }
  return throwWithEnding(hub, secret, refusal ?? new RollcallError('no_host_ahead'));
}

/**
 * Adopts the tokens from a host's `tokens.json`, with the checks of `adopt`. Without `hub.hubKey`, the hosts' replies
 * cannot be read, so only the digests that hosts report for their token files count as confirmation.
 */
export async function adoptTokens(
  hub: Using<'evidence'> & Partial<Pick<Hub, 'hubKey'>>,
  secret: string,
  body: AdoptTokensBody,
  actor: Actor,
): Promise<AdoptTokensAnswer> {
  const { hubKey } = hub;
  return adopt(hub, secret, body, hubKey ? await readLostTokens({ ...hub, hubKey }, secret) : new Map(), actor);
}

/**
 * Stores the offered versions, and returns the secret's description and the hosts that confirm each version. The
 * version that the host sends becomes current. A second accepted version is enabled for a while. For a key that
 * programs read as a list, the rotation between the two versions is resumed instead.
 *
 * With `dryRun`, only runs the checks. Throws the errors of `decideAdoption`, such as `tokens_unconfirmed`, and refuses
 * while hosts have not reported since the restore.
 */
async function adopt(
  hub: Using<'evidence'>,
  secret: string,
  body: HostTokens & { readonly dryRun?: boolean },
  returned: Returned,
  actor: Actor,
): Promise<AdoptTokensAnswer> {
  const { send } = body;
  const ofHost = readOffered(hub, secret, body);
  const confirmations = await transact(hub.db, async (tx) => {
    await readSecret(hub, tx, secret);
    const before = await listVersions(tx, hub.vault, secret);
    // Hosts that are ahead keep accepting a version that is no longer valid. Adopting only the other one removes it.
    const offered = ofHost.filter((one) => one.version === send || !isNoLongerValid(hub, one, before));
    const second = offered.find(({ version }) => version !== send);
    const rotations = await listRotationsOf(tx, hub.vault, secret);
    const compared = offered.map((version) => ({
      version: version.version,
      stored: classifyOffered(hub, version, before, send),
    }));
    // Only an import can create a weak version, and a secret has no import after its first version.
    for (const { version, token } of body.accept) {
      const isStored = before.some((stored) => stored.version === version);
      createTokenVerifier({ current: { version, value: token }, weak: isStored, allowsSpaces: isStored });
    }
    const highest = Math.max(...before.map(({ version }) => version));
    const { unreported } = await findRestoreGap(hub, tx, secret);
    const holders = await listHolders(hub, secret, offered, returned);
    const decided = decideAdoption({ send, offered: compared, highest, holders, rotations });
    assertSameFields(before, body);
    // A host that has not reported yet may send a different token.
    assertNoRestoreGap({ unreported, ahead: [] }, {});
    if (body.dryRun === true) return decided;
    // Finish the old rotation first. If it is waiting for its value, it would take a reserved number for its new
    // version.
    const running = rotations.find(isRunning);
    const resumed = findKeyRotation(hub, send, second);
    if (running !== undefined && running.to !== resumed?.to)
      await endRotation(hub, tx, running, send, actor, 'adopted');
    await reserveLostNumbers(
      hub,
      tx,
      secret,
      offered.map(({ version }) => version),
    );
    await storeVersions(hub, tx, secret, offered, resumed?.from ?? send);
    const switches = resumed ? await resumeKeyRotation(hub, tx, resumed, holders, actor) : [];
    await hub.clock.save(tx);
    await appendAudit(tx, {
      at: hub.clock.now(),
      actor,
      action: 'secret.adopted',
      target: secret,
      outcome: 'done',
      details: { version: send, enabled: resumed ? null : (second?.version ?? null) },
    });
    // Reissue all assignments. A host counts as ahead until it receives a new revision, even if its versions do not
    // change.
    await propagate(hub, tx, secret, { always: true, switches });
    return decided;
  }).catch((error: unknown) => throwWithEnding(hub, secret, withHintForKey(hub, secret, error)));
  await refresh(hub);
  return { ...(await showSecret(hub, hub.db, secret)), confirmations };
}

/**
 * Returns whether a version has expired, or was disabled after the backup. A version that was already disabled in the
 * backup does not count, because an operator may have enabled it again since.
 */
function isNoLongerValid(
  { trust, clock }: Basics,
  { digest }: VersionRecord,
  stored: readonly VersionRecord[],
): boolean {
  const hasExpired = (trust.expiryOf(digest) ?? Number.NaN) <= clock.now();
  const isRefused = refusalAt(trust.record.versions.get(encodeHex(digest)), clock.now()) !== null;
  const inBackup = stored.find((one) => equalBytes(one.digest, digest));
  const wasDisabled = inBackup !== undefined && inBackup.disabledAtMs !== null && inBackup.enabledUntilMs === null;
  return hasExpired || (isRefused && !wasDisabled);
}

/**
 * Replaces the hint of `tokens_unconfirmed` for a key that stored data may need. The usual last resort is
 * `--overwrite`, which the hub refuses for such a key.
 */
function withHintForKey(hub: Using<'evidence'>, secret: string, error: unknown): unknown {
  if (!isRollcallError(error, 'tokens_unconfirmed') || mayLoseKey(dataNeedOf(hub, secret), { by: 'overwrite' }))
    return error;
  const hint = `After a restore, run \`rollcall host show HOST\` for each unconfirmed host. If the hub rejects the host, run \`rollcall host rejoin HOST\`. Wait for other offline hosts. If too few hosts received the version, those hosts may have the only copy of this key. In that case, if you trust the hosts that confirmed it, run \`rollcall host suspend HOST\` for each unconfirmed host, repeat this command, and then run \`rollcall host resume HOST\` for each suspended host (docs/operations/backup.md). If the hub was not restored, or no host confirms the version, the version may be forged: examine the host that it came from.`;
  return new RollcallError(error.code, { ...error.details, hint });
}

/**
 * Returns the key rotation that the two offered versions imply, if programs read the secret as a list of keys. Returns
 * `undefined` if the second version has an expiry: it has then leaked or was re-enabled, and keeps that expiry.
 */
function findKeyRotation(
  { secrets, trust }: Using<'evidence'>,
  send: number,
  second: VersionRecord | undefined,
): Pick<Rotation, 'secret' | 'from' | 'to'> | undefined {
  if (second === undefined || trust.expiryOf(second.digest)) return undefined;
  if (!kindOfSecret(secrets, second.secret).takes.includes('list')) return undefined;
  return { secret: second.secret, from: Math.min(send, second.version), to: Math.max(send, second.version) };
}

/** Validates the offered tokens, and returns them as version records. Throws `malformed_request`. */
function readOffered({ vault, clock }: Basics, secret: string, { send, accept }: HostTokens): VersionRecord[] {
  const [current, next] = accept.map(({ version, token }) => ({ version, value: token.trim() }));
  const numbers = accept.map(({ version }) => version);
  if (secret === MASTER || current === undefined || !numbers.includes(send) || current.version === next?.version) {
    throw new RollcallError('malformed_request');
  }
  // Throws if the hub could not verify these tokens later.
  createTokenVerifier({ current, ...(next === undefined ? {} : { next }), weak: true, allowsSpaces: true });
  const fields = { secret, state: 'current', scheme: null, createdAtMs: clock.now() } as const;
  return accept.map(({ version, token }) => createVersion(vault, utf8(token.trim()), { ...fields, version }));
}

/**
 * Throws if an offered value does not have the same fields as the current one. Fields become environment variables on
 * every host, so not even a majority may add one.
 */
function assertSameFields(stored: readonly VersionRecord[], { accept }: HostTokens): void {
  const current = stored.find(({ state }) => state === 'current')?.value;
  const text = current && decodeUtf8(current.reveal());
  for (const { token } of accept) if (text !== undefined && token.trim() !== text) assertSuccessor(text, token.trim());
}

/** Returns what the database and the trust record know about an offered version. */
function classifyOffered(
  { trust, clock }: Basics,
  offered: VersionRecord,
  versions: readonly VersionRecord[],
  send: number,
): OfferedVersion['stored'] {
  const digest = encodeHex(offered.digest);
  const stored = versions.find(({ version }) => version === offered.version);
  if (stored !== undefined && encodeHex(stored.digest) !== digest) return 'other_value';
  const states = [stored?.state, refusalAt(trust.record.versions.get(digest), clock.now())];
  if (states.includes('destroyed')) return 'destroyed';
  if (states.includes('disabled')) return 'disabled';
  // The current version must not expire.
  if (offered.version === send && trust.expiryOf(offered.digest) !== undefined) return 'expiring';
  return stored === undefined ? 'unknown' : 'accepted';
}

/** Returns which of the offered versions each host sends and accepts, from its reply or from its token file digests. */
async function listHolders(
  hub: Using<'evidence'>,
  secret: string,
  offered: readonly VersionRecord[],
  returned: Returned,
): Promise<TokenHolder[]> {
  const holders: TokenHolder[] = [];
  await inSlices(hub.clock, await listInformedHolders(hub, secret), (entry) => {
    const { id, incarnation } = entry;
    const tokens = returned.get(id);
    if (tokens !== undefined) {
      holders.push({
        host: id,
        ...matchReturned(tokens, offered),
        newerKey: findNewerKey(hub, secret, tokens, offered),
      });
      return;
    }
    const { file, master } =
      reportsAhead(hub, entry).find((report) => report.secret === secret && report.verified) ?? {};
    if (file === undefined || master === undefined || !hub.secrets.accepts(MASTER).includes(master)) {
      holders.push({ host: id });
      return;
    }
    const match = ({ version, digest }: VersionDigest) => {
      const value = offered.find((candidate) => candidate.version === version)?.value?.reveal();
      return value && digestsOf(hub, { id, incarnation, master }, secret, value).includes(digest) ? version : null;
    };
    holders.push({ host: id, sends: match(file), alsoAccepts: file.alsoAccepts ? match(file.alsoAccepts) : null });
  });
  return holders;
}

/**
 * Returns a host's version of an encryption key that is newer than all offered ones, unless the trust record shows that
 * the version is no longer valid.
 */
function findNewerKey(
  hub: Using<'evidence'>,
  secret: string,
  { accept }: HostTokens,
  offered: readonly VersionRecord[],
): number | undefined {
  if (!kindOfSecret(hub.secrets, secret).locksData) return undefined;
  const newest = Math.max(...offered.map(({ version }) => version));
  const hasEnded = (token: string): boolean => {
    const recorded = hub.trust.record.versions.get(encodeHex(hub.vault.digest(utf8(token))));
    return refusalAt(recorded, hub.clock.now()) !== null;
  };
  return accept.find(({ version, token }) => version > newest && !hasEnded(token))?.version;
}

function matchReturned({ send, accept }: HostTokens, offered: readonly VersionRecord[]): Omit<TokenHolder, 'host'> {
  const same = accept.flatMap(({ version, token }) => {
    const value = offered.find((candidate) => candidate.version === version)?.value;
    return value !== undefined && equalBytes(value.reveal(), utf8(token)) ? [version] : [];
  });
  return { sends: same.includes(send) ? send : null, alsoAccepts: same.find((version) => version !== send) ?? null };
}

/**
 * Finishes the rotation that was running at the time of the backup. It counts as rolled back if `send` is its old
 * version, and otherwise as done. A rehearsal is canceled.
 */
export async function endRotation(
  hub: Using<'evidence'>,
  tx: Tx,
  running: Rotation,
  send: number,
  actor: Actor,
  because: string,
): Promise<void> {
  if (isRehearsal(running)) return endVersions(hub, tx, await supersede(hub, tx, running));
  const phase = send === running.from ? 'rolled_back' : 'done';
  const ended: Rotation = { ...running, phase, phaseStartedAtMs: hub.clock.now(), pausedBecause: null };
  await storeRotation(hub, tx, ended, running.phase);
  await endVersions(hub, tx, ended);
  await recordRotation(hub, tx, ended, actor, 'rotation.advanced', { out_of: running.phase, because });
}

async function storeVersions(hub: Basics, tx: Tx, secret: string, offered: readonly VersionRecord[], send: number) {
  const nowMs = hub.clock.now();
  const versions = await listVersions(tx, hub.vault, secret);
  for (const version of versions) {
    if (version.state === 'current' || version.enabledUntilMs !== null)
      await disableVersion(tx, hub.vault, version, nowMs);
  }
  for (const version of offered) {
    const digest = encodeHex(version.digest);
    const stored = versions.find((candidate) => encodeHex(candidate.digest) === digest);
    const knownAs = stored?.version === version.version ? undefined : await findSecretByDigest(tx, version.digest);
    if (knownAs !== undefined) throw new RollcallError('secret_value_known', { secret: knownAs });
    const current = { ...version, createdAtMs: stored?.createdAtMs ?? nowMs };
    if (version.version === send) await writeVersion(tx, hub.vault, current);
    else {
      const enabledUntilMs = hub.trust.expiryOf(version.digest) ?? nowMs + limits.adoptedVersionEnabledMs;
      await writeVersion(tx, hub.vault, { ...current, state: 'disabled', disabledAtMs: nowMs, enabledUntilMs });
    }
  }
}
