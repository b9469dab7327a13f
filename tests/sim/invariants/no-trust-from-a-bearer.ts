/**
 * The simulator's checks of the guarantee "no trust from a bearer". A bearer is a host token that anyone with the
 * master key can compute, so it must never be enough to change a pin, which is the hub's record of a host's public key.
 * Only a join, an operator's approval, an accepted first use, or a proof made with the pinned key may change a pin.
 *
 * The checks also cover incarnations: a host's incarnation is a counter, and increasing it invalidates the host's
 * earlier credentials. The `note…` entries assert nothing, and only record authorizations in the ledger.
 */

import { decodeBase64url, equalBytes } from '@rollcall/core/bytes';
import { joinKey, joinProof, parseJoinToken } from '@rollcall/core/keys';
import { HostPublicKey } from '@rollcall/core/seal';
import type { JoinBody } from '@rollcall/protocol';
import { ACCEPT_RESTORE } from '../acts/operator.ts';
import { type Request, readJson } from '../machines/exchange.ts';
import type { StoreSnapshot } from '../machines/store-snapshot.ts';
import type { World } from '../world.ts';
import { assertThat, type Check } from './invariant.ts';

/** Records which keys arrived with a valid proof of a join token. */
const noteJoins: Check = {
  onHandling: ({ ledger }, { request }) => {
    const fingerprint = request.path === '/v1/join' ? provenKey(ledger, request) : undefined;
    if (fingerprint !== undefined) ledger.joins.add(fingerprint);
  },
};

/**
 * Every new pin is authorized by a key rotation, by a join that uses up a token in the same commit, by an approval, or
 * by an accepted first use. `hub accept-restore` may also repeat an earlier key rotation.
 */
const pinsAreAuthorized: Check = {
  onCommit: ({ ledger }, before, after, by) => {
    for (const [host, fingerprint] of after.pins) {
      if (before.pins.get(host) === fingerprint) continue;
      const key = `${host} ${fingerprint}`;
      const isRepeated = by?.name.endsWith(ACCEPT_RESTORE) === true && ledger.rotatedTo.has(key);
      if (isRepeated || isRotated(ledger, before, after, host)) {
        ledger.rotatedTo.add(key);
        continue;
      }
      const isJoined = ledger.joins.has(key) && spendsAToken(before, after, host);
      const isAuthorized = isJoined || ledger.approvals.has(key) || ledger.firstUses.has(key);
      assertThat(
        isAuthorized,
        'no trust from a bearer',
        () => `the pin of ${host} became ${fingerprint.slice(0, 12)} on a bearer alone`,
      );
    }
  },
};

/** The hub uses up a join token only in the transaction that pins the joining key. */
const tokensAreSpentForPins: Check = {
  onCommit: ({ ledger }, before, after) => {
    for (const { id, host, state } of after.tokens.values()) {
      if (state !== 'used' || before.tokens.get(id)?.state !== 'live') continue;
      const isPinned = ledger.joins.has(`${host} ${after.pins.get(host)}`);
      assertThat(isPinned, 'no trust from a bearer', () => `a token of ${host} was spent, and its key is not pinned`);
    }
  },
};

/** An approved pin or a rejoin starts a new incarnation, so that old copies of the disk are useless. */
const aNewPinIsANewIncarnation: Check = {
  onCommit: ({ ledger }, before, after) => {
    for (const { id, status, incarnation } of before.hosts.values()) {
      if (isRotated(ledger, before, after, id) && before.pins.get(id) !== after.pins.get(id)) continue;
      const isTaken = before.pins.has(id) && after.pins.has(id) && before.pins.get(id) !== after.pins.get(id);
      if (!isTaken && !(status !== 'invited' && spendsAToken(before, after, id))) continue;
      assertThat(
        (after.hosts.get(id)?.incarnation ?? 0) > incarnation,
        'no trust from a bearer',
        () => `${id} has a new pin in its former incarnation`,
      );
    }
  },
};

/**
 * The hub accepts heartbeats only from active hosts. Even an attacker with the master key cannot impersonate a host
 * that has not joined.
 */
const onlyActiveHostsAreAccepted: Check = {
  onAnswered: ({ ledger, snapshot, cacheAgeMs }, { request, host, nowMs }, { status }) => {
    if (status !== 200 || request.path !== '/v1/heartbeat' || host === undefined) return;
    const isAccepted = ledger.wasActive(host, nowMs, cacheAgeMs);
    assertThat(
      isAccepted,
      'no trust from a bearer',
      () => `${host} was accepted, though it is ${snapshot.hosts.get(host)?.status}`,
    );
  },
};

/** Keys of an earlier incarnation are refused, except during the overlap after an operator approved a new key. */
const formerIncarnationsAreRefused: Check = {
  onAnswered: ({ ledger, cacheAgeMs }, { request, host, bearer, before, hubNowMs, nowMs }, { status }) => {
    const row = host === undefined ? undefined : before.hosts.get(host);
    if (status !== 200 || request.path !== '/v1/heartbeat' || bearer === undefined || row === undefined) return;
    if (bearer.incarnation >= row.incarnation || ledger.wasInIncarnation(row.id, bearer.incarnation, nowMs, cacheAgeMs))
      return;
    const isOverlap = hubNowMs < (row.former_incarnation_until ?? 0);
    assertThat(
      isOverlap,
      'no trust from a bearer',
      () => `${row.id} was accepted with a key of incarnation ${bearer.incarnation} in incarnation ${row.incarnation}`,
    );
  },
};

/**
 * A removed or evicted host has no pin, because the next host with the same name would inherit it. Hosts for which an
 * attacker has replayed an older database row are exempt.
 */
const removedHostsHaveNoPin: Check = {
  onCommit: ({ ledger }, _before, { hosts, pins }) => {
    for (const host of pins.keys()) {
      if (ledger.putBack.has(host)) continue;
      const status = hosts.get(host)?.status;
      assertThat(
        status !== 'removed' && status !== 'evicted',
        'no trust from a bearer',
        () => `${host} is ${status} and has a pin`,
      );
    }
  },
};

/** Records accepted first uses at the commit, because the response to the operator may be lost. */
const noteFirstUses: Check = {
  onCommit: ({ ledger }, _before, after, by) => {
    if (by?.host !== undefined) return;
    for (const { host, fingerprint, first_use_until } of after.hostKeys) {
      if (first_use_until !== null) ledger.firstUses.add(`${host} ${fingerprint}`);
    }
  },
};

/**
 * Returns `host fingerprint` if the join request's proof matches a join token of its host, and otherwise `undefined`.
 */
function provenKey(ledger: World['ledger'], request: Request): string | undefined {
  const { host, hostKey, instance, proof, csr } = readJson(request.body) as JoinBody;
  const bytes = (text: string) => decodeBase64url(text) ?? new Uint8Array();
  const listener = csr === undefined ? {} : ({ csr: bytes(csr), csrUse: 'listener' } as const);
  const claim = { host, hostPublicKey: bytes(hostKey.public), instance: bytes(instance), ...listener };
  const isProven = ledger.tokens.some(
    (token) =>
      token.host === host && equalBytes(joinProof(joinKey(parseJoinToken(token.text).secret), claim), bytes(proof)),
  );
  if (!isProven) return undefined;
  return `${host} ${new HostPublicKey(claim.hostPublicKey).fingerprint}`;
}

/** Whether a machine with the private key of the host's pin in `before` asked for the pin in `after`. */
function isRotated({ keyProofs }: World['ledger'], before: StoreSnapshot, after: StoreSnapshot, host: string): boolean {
  return keyProofs.has(`${host} ${before.pins.get(host)} ${after.pins.get(host)}`);
}

/** Whether this commit uses up a join token of the host. */
function spendsAToken(before: StoreSnapshot, after: StoreSnapshot, host: string): boolean {
  return [...after.tokens.values()].some(
    (token) => token.host === host && token.state === 'used' && before.tokens.get(token.id)?.state === 'live',
  );
}

export const noTrustFromABearer: readonly Check[] = [
  noteJoins,
  noteFirstUses,
  pinsAreAuthorized,
  tokensAreSpentForPins,
  aNewPinIsANewIncarnation,
  onlyActiveHostsAreAccepted,
  formerIncarnationsAreRefused,
  removedHostsHaveNoPin,
];
