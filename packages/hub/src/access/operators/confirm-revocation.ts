/**
 * Confirms that a revocation has really taken effect before the hub reports success to the operator.
 *
 * The hub's caches and its trust record (a file outside the database that records revocations, so that restoring a
 * backup cannot undo them) normally follow the `changes` table. Anyone who can write to the database controls that
 * table and its triggers, and could hide or undo a change. After an operator's change, this replica therefore reads the
 * rows directly and checks the result. Each `expect…` function prepares the check for one kind of revocation.
 */
import { parseAuthMethod } from '@rollcall/core/auth-methods';
import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { lowestIncarnation } from '@rollcall/core/pins';
import type { DecideAuthMethodBody, HostChangeAnswer } from '@rollcall/protocol';
import { EVERY_HOST } from '../../database/changes.ts';
import type { Basics, Caches } from '../../hub.ts';
import { findHostTokens } from '../host-tokens/host-tokens.ts';

/**
 * Reloads the trust record and the caches from the database, for one host or, with `EVERY_HOST`, for the fleet-wide
 * settings and secrets. Returns whether everything was read. Errors are logged and not thrown.
 */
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

/**
 * A check that is prepared before a revocation. Afterward, the function returns whether the revocation is in effect.
 */
export type Expectation<Answer> = Promise<(answer: Answer) => boolean>;

/**
 * Runs `revoke`, and returns its answer once this replica has the revocation in its caches and its trust record.
 * Otherwise throws `revocation_unconfirmed`.
 *
 * If the trust record could not be written to disk, it adds `trustRecordError` to the answer instead of throwing,
 * because the answer may contain a new token that an error would lose.
 */
export async function confirmRevocation<Answer>(
  hub: Caches,
  scope: string,
  expect: () => Expectation<Answer>,
  revoke: () => Promise<Answer>,
): Promise<Answer> {
  // The trust record notices a deleted token only if it has seen that token before.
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

/**
 * Expects the trust record to reject the host's earlier credentials and, unless the host is now suspended, not to list
 * it as suspended. The registry needs no check, because a reloaded host is rejected whenever the record rejects it.
 */
export async function expectEndedHost({ trust }: Basics) {
  return (answer: HostChangeAnswer) =>
    trust.lowestIncarnation(answer.host) >= lowestIncarnation(answer) &&
    (answer.status === 'suspended' || !trust.record.suspended.has(answer.host));
}

/** Expects the trust record to list this token of the host as revoked, if the token was valid before. */
export async function expectRevokedHostToken({ db, vault, trust }: Basics, host: string, id: string) {
  const stored = await findHostTokens(db, vault, host);
  const live = stored.filter(({ token }) => token !== 'unreadable' && token.id === id && token.isLive);
  return () => live.every(({ digest }) => trust.record.revokedHostTokens.has(encodeHex(digest)));
}

/** Expects the trust record to refuse the token that this operator had. The check fails for an unknown operator. */
export async function expectRevokedOperator({ db, trust }: Basics, name: string) {
  const row = await db.selectFrom('operators').select('token_digest').where('name', '=', name).executeTakeFirst();
  return () => row !== undefined && trust.refusesOperator(row.token_digest);
}

/** Expects the dashboard sessions that `name` had, or with `*` all sessions, to be revoked in the trust record. */
export async function expectEndedSessions({ db, trust }: Basics, name: string) {
  const all = db.selectFrom('sessions').select('digest');
  const rows = await (name === '*' ? all : all.where('name', '=', name)).execute();
  const digests = new Set(rows.map(({ digest }) => digest));
  // The record omits expired and damaged sessions, which the hub rejects anyway.
  return () => (trust.record.sessions ?? []).every(({ digest, hasEnded }) => hasEnded || !digests.has(digest));
}

/** Expects a denial of an auth method to be in the cached rules. Allowing a method needs no confirmation. */
export async function expectAuthMethodRule({ registry }: Caches, name: string, body: DecideAuthMethodBody) {
  return () => {
    const policy = body.host === undefined ? registry.fleetAuthMethods : registry.get(body.host)?.authMethods;
    const rule = policy?.[parseAuthMethod(name)];
    return body.isAccepted || (rule !== 'unreadable' && rule?.isAccepted === false);
  };
}

/** Expects the trust record to list this version of a secret in the state `as`, or as destroyed. */
export async function expectRefusedVersion(hub: Caches, secret: string, version: number, as: 'disabled' | 'destroyed') {
  const stored = hub.secrets.versions(secret).find((one) => one.version === version);
  return () => {
    const refused = stored && hub.trust.record.versions.get(encodeHex(stored.digest))?.refused;
    return refused === as || refused === 'destroyed';
  };
}
