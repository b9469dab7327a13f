/**
 * Manages sign-in to the dashboard. An operator first obtains a short-lived, one-time link. The browser exchanges the
 * link's code for a session, which lasts until it expires, the user signs out, or an operator revokes it. Links and
 * sessions are stored only as digests, and every step is recorded in the audit log.
 */
import { encodeBase64url } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { OperatorRole } from '@rollcall/protocol';
import { type Actor, type AuditEntry, appendAudit, auditChange } from '../../audit/audit.ts';
import { recordChange } from '../../database/changes.ts';
import type { SessionsTable, Tx } from '../../database/schema.ts';
import { sealRow } from '../../database/trust-row.ts';
import { toTime } from '../../http/to-time.ts';
import type { Basics, Caches } from '../../hub.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { assertRole, type Operator } from '../operators/operators.ts';
import {
  digestSecret,
  findSession,
  operatorOfSession,
  readEpoch,
  type SessionRecord,
  type SessionSecret,
} from './sessions.ts';

interface Link {
  readonly code: string;
  readonly expiresAt: string;
}

export interface SignedIn {
  readonly session: SessionRecord;
  readonly cookie: string;
  readonly csrfToken: string;
}

/**
 * Creates a one-time sign-in link for `creator`, and returns its code and expiry. It also deletes expired links and
 * sessions. Throws `role_too_low` if `role` is above the creator's, and refuses while a restored hub waits for `hub
 * accept-restore`.
 */
export async function createLink(
  hub: Caches,
  creator: Operator,
  role: OperatorRole = creator.role,
  details: AuditEntry['details'] = {},
): Promise<Link> {
  assertRole(creator.role, role);
  hub.trust.assertConfirmed();
  const code = createSecret(hub);
  const expiresAtMs = hub.clock.now() + limits.signInLinkMs;
  await commitChange(hub, async (tx) => {
    await tx.deleteFrom('sessions').where('expires_at', '<=', hub.clock.now()).execute();
    await insert(hub, tx, {
      digest: digestSecret(hub.vault, ['link', code]),
      kind: 'link',
      name: creator.id,
      role,
      auth_method: creator.authMethod,
      token_digest: creator.tokenDigest ?? null,
      epoch: await readEpoch(tx, hub.vault),
      expires_at: expiresAtMs,
    });
    // The trust record, which keeps a restored database from reviving used links, must see the link now in order to
    // notice when it is used.
    await recordChange(tx);
    await record(hub, tx, 'session.link_created', creator, { ...details, role });
  });
  return { code, expiresAt: toTime(expiresAtMs) };
}

/**
 * Exchanges a link's code for a session with the link's role, and deletes the link. `from` is the client's address, for
 * the audit log. `held` is the session that the browser already has, if any.
 *
 * Throws `sign_in_refused` if the link is unknown, used or expired, without saying which. Throws `already_signed_in` if
 * the browser has a valid session of another operator.
 */
export async function signIn(hub: Caches, code: string, from: string, held?: SessionSecret): Promise<SignedIn> {
  // Anyone can send a code, so a wrong one must not take the write lock.
  const offered = await findSession(hub, hub.db, ['link', code]);
  if (offered === undefined) throw new RollcallError('sign_in_refused');
  // Any website can send the browser to a link, which must not replace one operator's session with another's.
  const current = held && (await findSession(hub, hub.db, held));
  if (current !== undefined && current.name !== offered.name) throw new RollcallError('already_signed_in');
  const cookie = createSecret(hub);
  const csrfToken = createSecret(hub);
  return commitChange(hub, async (tx) => {
    const link = await findSession(hub, tx, ['link', code]);
    if (link === undefined) throw new RollcallError('sign_in_refused');
    await tx.deleteFrom('sessions').where('digest', '=', link.digest).execute();
    const { scope: _scope, ...row } = link;
    const session: SessionRecord = {
      ...row,
      digest: digestSecret(hub.vault, ['session', cookie, csrfToken]),
      kind: 'session',
      expires_at: hub.clock.now() + limits.sessionMs,
    };
    await insert(hub, tx, session);
    const details = { role: link.role, linkFrom: link.auth_method, from };
    await record(hub, tx, 'session.signed_in', operatorOfSession(session), details);
    return { session, cookie, csrfToken };
  });
}

/** Deletes this session. Returns the number of sessions deleted, which is 0 if it no longer existed. */
export function signOut(hub: Caches, session: SessionRecord): Promise<{ ended: number }> {
  return commitChange(hub, async (tx) => {
    const rows = await tx.deleteFrom('sessions').where('digest', '=', session.digest).returning('kind').execute();
    if (rows.length > 0) await record(hub, tx, 'session.signed_out', operatorOfSession(session), {});
    return { ended: rows.length };
  });
}

/** Revokes the sessions and links of the operator `name`, or of everyone for `*`. Returns how many were unexpired. */
export function endSessions(hub: Caches, name: string, actor: Actor): Promise<{ ended: number }> {
  return commitChange(hub, async (tx) => {
    const all = tx.deleteFrom('sessions').returning('expires_at');
    const rows = await (name === '*' ? all : all.where('name', '=', name)).execute();
    const at = hub.clock.now();
    const details = { ended: rows.filter(({ expires_at }) => expires_at > at).length };
    await appendAudit(tx, { at, actor, action: 'session.ended', target: name, outcome: 'done', details });
    return details;
  });
}

function createSecret({ random }: Basics): string {
  return encodeBase64url(random(32));
}

async function insert({ vault }: Basics, tx: Tx, row: SessionRecord): Promise<void> {
  await tx
    .insertInto('sessions')
    .values(sealRow<SessionsTable>(vault, 'sessions', row))
    .execute();
}

function record(hub: Basics, tx: Tx, action: string, actor: Actor, details: Required<AuditEntry>['details']) {
  return auditChange(hub, tx, actor, action, actor.id, details);
}
