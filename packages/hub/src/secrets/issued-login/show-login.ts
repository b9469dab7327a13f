/**
 * Adds details to the API responses about a secret that has an issuer (the part of an agent that creates and disables
 * database or API credentials). For a secret without an issuer, each function changes nothing.
 */
import { describeDependent } from '@rollcall/core/internal/dependents';
import { findDetourVersion, findEarlierPassword, findWaiting } from '@rollcall/core/internal/passes';
import type { RefusedCallerRow, SecretRow } from '@rollcall/protocol';
import type { DependentRow } from '@rollcall/protocol/internal/dependents';
import type { Db, Tx } from '../../database/schema.ts';
import { toTime } from '../../http/to-time.ts';
import type { Basics, Hub } from '../../hub.ts';
import { listVersions } from '../versions/secrets.ts';
import { findIssuer } from './issuer-record.ts';
import { findLogins } from './old-passwords.ts';

type Deps = Pick<Hub, 'vault' | 'epoch' | 'secrets'>;

/**
 * Returns the fields that describe a temporary move (`detour`), or `{}` if there is none. In such a move, programs use
 * the second login, so that `secret enable` can give the original login its old password again. A version that waits
 * for the move is shown as enabled, like one that waits for the issuer.
 */
export async function showDetour(
  hub: Deps & Pick<Hub, 'clock'>,
  db: Db,
  { name, versions }: SecretRow,
): Promise<Partial<SecretRow>> {
  const mayHaveOne =
    hub.secrets.isIssued(name) && versions.some(({ state }) => state === 'disabled' || state === 'enabled');
  const logins = mayHaveOne ? await findLogins(hub, db, name) : undefined;
  const nowMs = hub.clock.now();
  const version = logins && findDetourVersion(logins, nowMs);
  const login = logins?.issuer.evidence?.original?.login;
  if (logins === undefined || version === undefined || login === undefined) return {};
  const waiting = findWaiting(logins);
  if (waiting === undefined) return { detour: { version, login } };
  const { after: rotation, forMs } = waiting;
  const asEnabled = ({ destroyAt: _kept, ...row }: SecretRow['versions'][number]): typeof row => ({
    ...row,
    state: 'enabled',
    verifyUntil: toTime(nowMs + forMs),
  });
  return {
    detour: { version, login, waitsFor: { rotation, forMs } },
    versions: versions.map((row) => (row.version === version ? asEnabled(row) : row)),
  };
}

/**
 * Marks the refused callers that may be using an earlier password of a login whose current version is valid. The
 * database's refusal shows only the user name, and not which password was sent.
 */
export async function withEarlierPasswords(
  hub: Deps,
  db: Db,
  secret: string,
  callers: RefusedCallerRow[],
  hasLeaked: (version: number) => boolean | undefined,
): Promise<RefusedCallerRow[]> {
  const logins = callers.length > 0 && hub.secrets.isIssued(secret) ? await findLogins(hub, db, secret) : undefined;
  if (logins === undefined) return callers;
  return callers.map((caller) => {
    const earlierVersion = caller.isLeaked ? undefined : findEarlierPassword(logins, caller.version);
    if (earlierVersion === undefined || hasLeaked(earlierVersion)) return caller;
    return { ...caller, isVersionValid: true, ...(findWaiting(logins) === undefined && { earlierVersion }) };
  });
}

/**
 * Corrects the issuer's problem from the list of dependents, because the issuer's own report cannot show that its host
 * is gone, or that an operator has retired it.
 */
export function withIssuerHealth(secret: SecretRow, dependents: readonly DependentRow[]): SecretRow {
  const { issuer } = secret;
  if (issuer === undefined) return secret;
  const row = dependents.find(({ kind }) => kind === 'issuer');
  if (row === undefined && issuer.problemCode === 'issuer_silent') {
    const { problem: _problem, problemCode: _code, ...retired } = issuer;
    return { ...secret, issuer: retired };
  }
  const words = row?.health === 'orphaned' ? describeDependent(row) : undefined;
  if (words === undefined) return secret;
  return { ...secret, issuer: { ...issuer, problemCode: 'issuer_silent', problem: `${words.sentence} ${words.fix}` } };
}

export interface StillValid {
  readonly issuer: string;
  readonly versions: number[];
}

/**
 * Returns the issuer's host and the versions that may still work, for a secret that is being deleted, or `undefined`
 * without an issuer. Deleting a secret does not disable them: it also serves to undo an import, and so must not break a
 * login that programs use without Rollcall.
 */
export async function findStillValid(hub: Basics, tx: Tx, name: string): Promise<StillValid | undefined> {
  const issuer = await findIssuer(hub, tx, name);
  if (issuer === undefined) return undefined;
  const versions = (await listVersions(tx, hub.vault, name))
    .filter(({ state, version }) => state !== 'destroyed' && !issuer.evidence?.refuses.includes(version))
    .map(({ version }) => version);
  return { issuer: issuer.host, versions };
}
