/**
 * Implements `secret scan` and `secret dismiss`. A scan is the agents' search for copies of a secret in files and
 * processes. The hub requests scans, and shows the results that agents report in their heartbeats. A copy of the old
 * version blocks a rotation until it is gone, or until an operator dismisses it.
 */

import { decodeUtf8, encodeBase64url } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import { secretOf } from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import { findScanGap, isRunning, type Participant, stayingVersion } from '@rollcall/core/rotation';
import { digestWords } from '@rollcall/core/search';
import { type DismissBody, routes, type ScanAnswer, type TokenDigestsAnswer } from '@rollcall/protocol';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { type Actor, appendAudit, auditChange } from '../../audit/audit.ts';
import type { Db } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import type { HostEntry } from '../../fleet/registry/registry.ts';
import { toTimeOrNull } from '../../http/to-time.ts';
import type { Basics, Caches, Using } from '../../hub.ts';
import { readMembership } from '../../secrets/assignments/participants.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import {
  addDismissed,
  type DismissedCopy,
  findDismissed,
  gapsOf,
  listDismissed,
  markDismissed,
  suspicionOf,
} from '../../secrets/scans/dismissed-copies.ts';
import { showUnsearchable, showUnsearchedLeaks } from '../../secrets/scans/leaked-versions.ts';
import { findDueScan, reloadScanRequests } from '../../secrets/scans/request-scans.ts';
import { showUnconnectedCallers } from '../../secrets/shared-tokens/caller-hosts.ts';
import { observeParticipants } from '../../secrets/shared-tokens/observe-participants.ts';
import { hasOldSetup } from '../../secrets/shared-tokens/strictness.ts';
import { showInnerTokens } from '../../secrets/versions/inner-tokens.ts';
import { kindOfSecret } from '../../secrets/versions/kind-of.ts';
import { listVersions, readSecret } from '../../secrets/versions/secrets.ts';
import { inSlices } from '../../transactions/in-slices.ts';

/**
 * `secret scan NAME`: requests a scan from every host that has this token, starting with its next heartbeat. Returns
 * the results so far, without waiting. Throws `secret_unknown` or `master_not_searched`.
 */
export async function scanHosts(hub: Using<'evidence'>, secret: string, actor: Actor): Promise<ScanAnswer> {
  await transact(hub.db, async (tx) => {
    await assertSearchable(hub, tx, secret);
    const at = hub.clock.now();
    await appendAudit(tx, { at, actor, action: 'secret.scanned', target: secret, outcome: 'done' });
    await hub.scans.storeRequest(tx, secret, at);
  });
  return showScan(hub, secret);
}

/**
 * Returns the latest scan result of each active host that has the token, and what the scans could not cover. Throws
 * `secret_unknown` or `master_not_searched`.
 */
export async function showScan(hub: Using<'evidence'>, secret: string): Promise<ScanAnswer> {
  await assertSearchable(hub, hub.db, secret);
  await reloadScanRequests(hub);
  const rotation = (await findRotation(hub.db, hub.vault, secret)) ?? null;
  const dismissed = await listDismissed(hub.db, hub.vault, secret);
  const hosts: Participant[] = [];
  await observeParticipants(hub, hub.db, secret, rotation, (participant) => {
    const { kind, isReleased, status } = participant;
    if (kind === 'host' && !isReleased && status === 'active') hosts.push(participant);
  });
  const isLenient = await hasOldSetup(hub, hub.db, secret);
  const { isSent, source } = kindOfSecret(hub.secrets, secret);
  return {
    secret,
    isToken: isSent && source === 'hub',
    stayingVersion: rotation !== null && isRunning(rotation) ? stayingVersion(rotation) : null,
    hosts: hosts.flatMap(({ id, fresh }) => {
      const entry = hub.registry.get(id);
      return entry === undefined ? [] : [describeHost(hub, entry, { isOnline: fresh, isLenient }, secret, dismissed)];
    }),
    ...(await showUnsearchable(hub, secret)),
    ...(await showInnerTokens(hub, secret)),
    ...(await showUnconnectedCallers(hub, secret, hosts)),
    ...(await showUnassigned(hub, secret)),
  };
}

/**
 * Counts the active hosts that cannot search for the token because they do not have it. Omits the field if there are
 * none.
 */
export async function showUnassigned(hub: Caches, secret: string): Promise<{ unassignedHosts?: number }> {
  if (!hub.secrets.tokens().includes(secret)) return {};
  const members = await readMembership(hub.db, hub.vault, secret);
  if (members.hasEveryHost) return {};
  let unassignedHosts = 0;
  await inSlices(hub.clock, hub.registry.entries(), ({ id, status }) => {
    if (status === 'active' && !members.has(id)) unassignedHosts += 1;
  });
  return unassignedHosts === 0 ? {} : { unassignedHosts };
}

/**
 * Returns one host's scan result for the secret. With `isLenient`, suspected copies are listed separately instead of
 * counting as copies.
 */
function describeHost(
  hub: Using<'evidence'>,
  entry: HostEntry,
  { isOnline, isLenient }: Readonly<Record<'isOnline' | 'isLenient', boolean>>,
  secret: string,
  dismissed: readonly DismissedCopy[],
): ScanAnswer['hosts'][number] {
  const { scans, secrets } = hub;
  const report = scans.of(entry);
  const { id: searchedMs = null, copies = [], more = 0, unread = 0, skipped = [], isComplete = true } = report ?? {};
  const listed = markDismissed(skipped, entry.id, dismissed);
  const gaps = report && gapsOf(report, secret);
  const show = (all: typeof copies): ScanAnswer['hosts'][number]['copies'] =>
    all
      .filter((copy) => copy.secret === secret)
      .map(({ secret: _secret, times: _times, ...copy }) => ({
        ...copy,
        dismissed: findDismissed(dismissed, entry.id, copy)?.reason ?? null,
      }));
  // Omit hashes of an issued credential, because the system that checks it must store its hash. Agents cannot tell that
  // a credential is issued if it is a single word.
  const hashes = kindOfSecret(secrets, secret).isCheckedElsewhere ? [] : show(report?.hashes ?? []);
  const suspects = show(report?.suspects ?? []);
  return {
    host: entry.id,
    isOnline,
    isPending: findDueScan(hub, entry) !== undefined,
    searchedAt: toTimeOrNull(searchedMs),
    copies: [...show(copies), ...(isLenient ? [] : suspects)],
    ...(isLenient && suspects.length > 0 && { suspects }),
    ...(hashes.length > 0 && { hashes }),
    more: report?.moreOf?.every((cut) => cut.secret !== secret) ? 0 : more,
    unread,
    skipped: listed,
    isComplete: gaps?.length === 0 && findScanGap({ isComplete, unread, skipped: listed }) === null,
    isTimedOut: !isComplete,
    ...(report?.covered === undefined ? {} : { covered: report.covered }),
    ...(gaps === undefined ? {} : { gaps }),
    ...showUnsearchedLeaks(hub, entry, secret, report),
  };
}

/**
 * `secret dismiss NAME HOST:PLACE`: stops a copy, or a location that the scan skipped, from blocking rotations. `place`
 * is a path or a process id. Returns the updated scan results. Throws `host_unknown`, or `copy_unknown` if the host's
 * last scan reported nothing there.
 */
export async function dismissCopy(
  hub: Using<'evidence'>,
  secret: string,
  { host, place, reason }: DismissBody,
  actor: Actor,
): Promise<ScanAnswer> {
  const entry = hub.registry.get(host);
  if (entry === undefined) throw new RollcallError('host_unknown', { host });
  const { copies: found = [], hashes = [], suspects = [], skipped = [] } = hub.scans.of(entry) ?? {};
  const copies = [...found, ...hashes, ...suspects].filter(
    (copy) => copy.secret === secret && (copy.pid === undefined ? copy.place : String(copy.pid)) === place,
  );
  const dismissed: DismissedCopy[] = copies.map((one) => {
    const { secret: _secret, ports: _ports, readers: _readers, ...copy } = one;
    const suspectedOf = suspicionOf(one);
    return { ...copy, ...(suspectedOf && { suspectedOf }), host, reason, by: actor.id };
  });
  if (skipped.some((one) => one.place === place)) dismissed.push({ host, place, reason, by: actor.id });
  if (dismissed.length === 0) throw new RollcallError('copy_unknown', { host, secret });
  await transact(hub.db, async (tx) => {
    await addDismissed(tx, hub.vault, secret, dismissed);
    await auditChange(hub, tx, actor, 'secret.copy_dismissed', secret, {
      host,
      place,
      versions: copies.map(({ version }) => String(version)),
      because: reason,
    });
  });
  hub.nudgeRotation();
  return showScan(hub, secret);
}

/**
 * Returns digests that let `secret scan NAME --repo` recognize a copy without learning the token. Guessable values are
 * omitted, because a digest would confirm a correct guess.
 */
export async function digestToken(hub: Basics, secret: string): Promise<TokenDigestsAnswer> {
  await assertSearchable(hub, hub.db, secret);
  const key = hub.random(16);
  const values = (await listVersions(hub.db, hub.vault, secret)).flatMap(({ version, value }) => {
    const text = value === undefined ? undefined : decodeUtf8(value.reveal());
    return text === undefined ? [] : [{ version, text: secretOf(text) }];
  });
  const isGuessable = ({ text }: { readonly text: string }) => text.length < limits.importedTokenMinCharacters;
  return {
    key: encodeBase64url(key),
    words: values
      .filter((value) => !isGuessable(value))
      .flatMap(({ version, text }) => digestWords(text, key).map((word) => ({ version, ...word }))),
    guessable: values.filter(isGuessable).map(({ version }) => version),
  };
}

/** Throws `secret_unknown`, or `master_not_searched` for the master key, which the hub never sends to a host. */
async function assertSearchable(hub: Basics, db: Db, secret: string): Promise<void> {
  if (!versionRulesOf(secret).isShared) throw new RollcallError('master_not_searched');
  await readSecret(hub, db, secret);
}

/** Registers the operator routes for scans. */
export function registerScanRoutes(on: OperatorRegister, hub: Using<'evidence'>): void {
  on(routes.showScan, async ({ name }) => showScan(hub, name));
  on(routes.scanHosts, async ({ name, actor }) => scanHosts(hub, name, actor));
  on(routes.dismissCopy, async ({ name, body, actor }) => dismissCopy(hub, name, body, actor));
  on(routes.tokenDigests, async ({ name }) => digestToken(hub, name));
}
