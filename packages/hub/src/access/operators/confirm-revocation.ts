/**
 * Caches and the trust record follow the `changes` table, and anyone who can write to the database controls that table
 * and its triggers. So after an operator's change, this replica reads the rows directly, and checks each revocation.
 */
import { parseAuthMethod } from '@rollcall/core/auth-methods';
import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { lowestIncarnation } from '@rollcall/core/pins';
import type { DecideAuthMethodBody, HostChangeAnswer } from '@rollcall/protocol';
import { EVERY_HOST } from '../../database/changes.ts';
import type { Basics, Caches } from '../../hub.ts';
import { findHostTokens } from '../host-tokens/host-tokens.ts';

/** Reads one host, or with `EVERY_HOST` the rows of the whole fleet. Logs errors, and returns whether it succeeded. */
export async function reread(hub: Caches, scope: string): Promise<boolean> {
  const { trust, registry, secrets, log } = hub;
  const caches = scope === EVERY_HOST ? [secrets.reload, registry.reloadFleetPolicy] : [() => registry.reload(scope)];
  let isRead = true;
  for (const read of [() => trust.save(scope), ...caches]) {
    try {
      await read();
    } catch (error) {
      const { code = 'internal' } = error as { readonly code?: string };
      log.error('the hub cannot read a change back from its database; run `rollcall hub status`', { code });
      isRead = false;
    }
  }
  return isRead;
}

/** Prepared before a revocation. The function tells afterward whether the revocation is in effect. */
export type Expectation<Answer> = Promise<(answer: Answer) => boolean>;

/**
 * Throws `revocation_unconfirmed` unless this replica has the revocation in its caches and its trust record. Adds
 * `trustRecordError` if that record is only in memory. An error would lose the answer, which may contain a new token.
 */
export async function confirmRevocation<Answer>(
  hub: Caches,
  scope: string,
  expect: () => Expectation<Answer>,
  revoke: () => Promise<Answer>,
): Promise<Answer> {
  // The record notices a deleted token only if it has seen that token before.
  await reread(hub, scope);
  const isInEffect = await expect();
  const answer = await revoke();
  if ((await reread(hub, scope)) && isInEffect(answer)) {
    const { writeFailure } = hub.trust;
    return writeFailure === null ? answer : { ...answer, trustRecordError: writeFailure };
  }
  hub.log.error(
    'the hub stored a revocation, but it is not in effect; run `rollcall status`, then repeat the revocation',
    {
      scope,
    },
  );
  throw new RollcallError('revocation_unconfirmed');
}

/** Checks only the record, because a reloaded host is rejected whenever the record rejects it. */
export async function expectEndedHost({ trust }: Basics) {
  return (answer: HostChangeAnswer) =>
    trust.lowestIncarnation(answer.host) >= lowestIncarnation(answer) &&
    (answer.status === 'suspended' || !trust.record.suspended.has(answer.host));
}

export async function expectRevokedHostToken({ db, vault, trust }: Basics, host: string, id: string) {
  const stored = await findHostTokens(db, vault, host);
  const live = stored.filter(({ token }) => token !== 'unreadable' && token.id === id && token.isLive);
  return () => live.every(({ digest }) => trust.record.revokedHostTokens.has(encodeHex(digest)));
}

export async function expectRevokedOperator({ db, trust }: Basics, name: string) {
  const row = await db.selectFrom('operators').select('token_digest').where('name', '=', name).executeTakeFirst();
  return () => row !== undefined && trust.refusesOperator(row.token_digest);
}

export async function expectEndedSessions({ db, trust }: Basics, name: string) {
  const all = db.selectFrom('sessions').select('digest');
  const rows = await (name === '*' ? all : all.where('name', '=', name)).execute();
  const digests = new Set(rows.map(({ digest }) => digest));
  // The record omits expired and damaged sessions, which the hub rejects anyway.
  return () => (trust.record.sessions ?? []).every(({ digest, hasEnded }) => hasEnded || !digests.has(digest));
}

export async function expectAuthMethodRule({ registry }: Caches, name: string, body: DecideAuthMethodBody) {
  return () => {
    const policy = body.host === undefined ? registry.fleetAuthMethods : registry.get(body.host)?.authMethods;
    const rule = policy?.[parseAuthMethod(name)];
    return body.isAccepted || (rule !== 'unreadable' && rule?.isAccepted === false);
  };
}

export async function expectRefusedVersion(hub: Caches, secret: string, version: number, as: 'disabled' | 'destroyed') {
  const stored = hub.secrets.versions(secret).find((one) => one.version === version);
  return () => {
    const refused = stored && hub.trust.record.versions.get(encodeHex(stored.digest))?.refused;
    return refused === as || refused === 'destroyed';
  };
}
