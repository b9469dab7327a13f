/**
 * Exchanges the hub's two signed lists with hosts in heartbeats: the revoked certificates, and the lockouts of hosts
 * and credentials. Hosts keep the latest lists. After a restore, a host may therefore have newer lists than the hub,
 * and the hub fetches those before it sends that host any of its own. This is how the hub recovers the revocations that
 * the restore has lost.
 */

import { isRollcallError } from '@rollcall/core/errors';
import {
  hasElapsed,
  isLostList,
  type ListKind,
  type LockoutList,
  listKinds,
  type Recovery,
  type VerifiedList,
  verifyList,
  withShownLockouts,
} from '@rollcall/core/internal/signed-lists';
import { parseJson } from '@rollcall/core/json';
import { type ListedIssuer, REVOKED_KEPT_MS } from '@rollcall/core/keys';
import { assertStillAccepted } from '../../access/authentication/authenticate.ts';
import { field, type Part, postpone, type RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import type { Using } from '../../hub.ts';
import { keyIdOf, listAuthorities } from '../../keys/authority/authorities.ts';
import { isRevokedRoot } from '../../keys/authority/live-authorities.ts';
import { latestNowMs, readShownList } from '../../keys/revocations/recovered-entries.ts';
import { sendLockouts, sendRevocations } from '../certify/publish-revocations.ts';
import { listRecorded } from '../contain/ways-in.ts';
import { isLockoutDue, repeatLockouts } from './repeat-lockouts.ts';

type Deps = Using<'keys' | 'evidence'>;

/** How long after activating a key the hub accepts lockout lists that are signed with a key that it has lost. */
const LOST_KEY_USED_MS = 86_400_000; // 1 d

/**
 * Returns the response fields with the hub's lists, or the `showLists` field that asks the host for its newer ones.
 * Lists that the host has sent back are merged first, and their lockouts are repeated. Rejects if that locks out the
 * sender itself.
 */
export function exchangeLists(hub: Deps, heartbeat: RecordedHeartbeat): Part {
  const { body, sender, time } = heartbeat;
  const recovery = hub.revocations.recovery();
  if (recovery === undefined) return sendLists(hub, heartbeat);
  const lost = listKinds.filter((kind) => {
    const held = body.lists?.[kind];
    return held !== undefined && isLostList(recovery, kind, held, hub.trust.problem !== null);
  });
  if (lost.some((kind) => body.shownLists?.[kind] === undefined)) return field('showLists', lost);
  // An older agent, which reports no lists, cannot send a later list that disputes its own suspension.
  const heard = body.lists && sender.entry.id;
  if (lost.length === 0 && !isLockoutDue(hub, heard)) return sendLists(hub, heartbeat);
  return takeBack(hub, heartbeat, lost)
    .then(() => repeatLockouts(hub, heard))
    .then(() => hub.revocations.update())
    .then(
      () => {
        assertStillAccepted(hub, sender, time.nowMs);
        return sendLists(hub, heartbeat);
      },
      (error: unknown) => {
        postpone(hub, 'the hub cannot recover from a host the revocations that a restore lost', sender.entry.id, error);
        return lost.length === 0 ? sendLists(hub, heartbeat) : '';
      },
    );
}

function sendLists(hub: Deps, heartbeat: RecordedHeartbeat): string {
  return sendRevocations(hub, heartbeat) + sendLockouts(hub, heartbeat);
}

/** Verifies the lists that the host has sent back, and adds their content to the hub's recovery state. */
async function takeBack(hub: Deps, heartbeat: RecordedHeartbeat, kinds: readonly ListKind[]): Promise<void> {
  const isFrozen = hub.trust.problem !== null;
  const { serial } = hub.hubKey;
  // Accept a lost hub key only for lockouts, which grant nothing. A forged revocation list could add a root.
  const serials = {
    revocations: serial,
    lockouts: serial > 1 && kinds.includes('lockouts') ? await readFirstLostSerial(hub) : serial,
  };
  const lists = kinds.flatMap((kind) => verifyShown(hub, heartbeat, kind, serials[kind]) ?? []);
  if (lists.length === 0) return;
  const known = (await listAuthorities(hub.db, hub.vault)).map(({ certificate }) => keyIdOf(certificate));
  const isLost = ({ certificate, root }: ListedIssuer): boolean =>
    !known.includes(keyIdOf(Buffer.from(certificate, 'base64url'))) &&
    (root === undefined || !isRevokedRoot(hub.trust, Buffer.from(root, 'base64url')));
  const add = (before: Recovery, { kind, epoch, sequence, content }: ShownList): Recovery => {
    if (!isLostList(before, kind, { epoch, sequence }, isFrozen)) return before;
    const next = { ...before, shown: { ...before.shown, [kind]: { epoch, sequence, atMs: latestNowMs(hub.clock) } } };
    if (kind === 'lockouts') return withShownLockouts(next, content as LockoutList);
    const { certificates, issuers } = readShownList(content);
    const all = [...certificates, ...before.certificates.filter(({ isFinal }) => isFinal)];
    return {
      ...next,
      certificates: [...new Map(all.map((one) => [one.serial, one])).values()],
      issuers: issuers.filter(isLost).map((issuer) => ({ ...issuer, lost: 'in_use' })),
      issuersUntilMs: before.startedAtMs + hub.settings.certificateLifetimeMs + REVOKED_KEPT_MS,
    };
  };
  if (!(await hub.revocations.recover((before) => lists.reduce(add, before)))) return;
  hub.log.info('the hub recovered from a host signed lists that the restore had lost', {
    host: heartbeat.sender.entry.id,
    lists: kinds,
  });
  hub.nudgeRotation();
}

/**
 * Returns the lowest hub key serial to accept on a lockout list. Hosts trust a hub that has lost its key only after
 * another key rotation, so their lists have a serial that this database has skipped. Those serials count for one day
 * after that rotation. A key that this database has replaced may have leaked, and never counts.
 */
async function readFirstLostSerial({ db, hubKey: { serial }, clock }: Deps): Promise<number> {
  const last = (await listRecorded(db, 'hub.keys_activated')).find(({ details }) => details['serial'] === serial);
  const former = last?.details['formerSerial'];
  return typeof former === 'number' && !hasElapsed(last?.atMs, LOST_KEY_USED_MS, clock.now()) ? former + 1 : serial;
}

type ShownList = VerifiedList & { readonly kind: ListKind };

/**
 * Returns the host's list if its signature is valid and it is not provisional, and otherwise `undefined`. A host with
 * an invalid list still receives the hub's list, because its disk may be damaged.
 */
function verifyShown(
  hub: Deps,
  { body, sender }: RecordedHeartbeat,
  kind: ListKind,
  highestSerial: number,
): ShownList | undefined {
  try {
    const trusted = { hubRoot: hub.identity.hubTrust.root, highestSerial };
    const list = verifyList(kind, parseJson(body.shownLists?.[kind] ?? ''), trusted);
    // A provisional list is from after the restore, and would hide the lost ones.
    return list.content['isProvisional'] === true ? undefined : { ...list, kind };
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    const fields = { host: sender.entry.id, code: error.code };
    if (kind === 'lockouts' && error.code === 'unknown_hub_key')
      hub.log.warn(
        'the hub ignores lockouts signed by a replaced hub key; repeat all evictions and revocations made since the backup',
        fields,
      );
    else hub.log.debug('the hub ignores a list that lacks a valid hub signature', fields);
    return undefined;
  }
}
