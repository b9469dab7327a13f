/** Hosts keep the hub's signed lists. A restored hub takes its later lists back from a host before it sends that host any. */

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

const LOST_KEY_USED_MS = 86_400_000; // 1 d

export function exchangeLists(hub: Deps, heartbeat: RecordedHeartbeat): Part {
  const { body, sender, time } = heartbeat;
  const recovery = hub.revocations.recovery();
  if (recovery === undefined) return sendLists(hub, heartbeat);
  const lost = listKinds.filter((kind) => {
    const held = body.lists?.[kind];
    return held !== undefined && isLostList(recovery, kind, held, hub.trust.problem !== null);
  });
  if (lost.some((kind) => body.shownLists?.[kind] === undefined)) return field('showLists', lost);
  // An older agent cannot dispute its own suspension.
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

async function takeBack(hub: Deps, heartbeat: RecordedHeartbeat, kinds: readonly ListKind[]): Promise<void> {
  const isFrozen = hub.trust.problem !== null;
  const { serial } = hub.hubKey;
  // Only lockouts, which grant nothing. A forged revocation list could add a root.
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
 * Hosts trust a hub that has lost its key only after another rotation, so their lists have a serial that this database
 * has skipped. A key that it has replaced may have leaked, and never counts.
 */
async function readFirstLostSerial({ db, hubKey: { serial }, clock }: Deps): Promise<number> {
  const last = (await listRecorded(db, 'hub.keys_activated')).find(({ details }) => details['serial'] === serial);
  const former = last?.details['formerSerial'];
  return typeof former === 'number' && !hasElapsed(last?.atMs, LOST_KEY_USED_MS, clock.now()) ? former + 1 : serial;
}

type ShownList = VerifiedList & { readonly kind: ListKind };

/** A host with an invalid list still gets the hub's, because its disk may be damaged. */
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
