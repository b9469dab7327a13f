/** Reads and writes the old passwords that an issuer's record lists. The rules are in core's `old-password.ts`. */

import type { LoginFacts, LoginVersion, OldPasswords } from '@rollcall/core/internal/passes';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Hub } from '../../hub.ts';
import { findRotation } from '../rotation/rotations.ts';
import { listVersions, type VersionRecord } from '../versions/secrets.ts';
import { textOf } from '../versions/value-text.ts';
import { findIssuer, type IssuerRecord, writeIssuer } from './issuer-record.ts';

type Deps = Pick<Hub, 'vault' | 'epoch'>;

export interface StoredLogins extends LoginFacts {
  readonly issuer: IssuerRecord;
  readonly versions: readonly (VersionRecord & LoginVersion)[];
}

export async function readLogins(hub: Deps, db: Db, secret: string, issuer: IssuerRecord): Promise<StoredLogins> {
  const versions = (await listVersions(db, hub.vault, secret)).map((one) => ({ ...one, text: textOf(one) }));
  return { issuer, versions, newest: await findRotation(db, hub.vault, secret), epoch: hub.epoch };
}

/** `undefined` without an issuer. A damaged record of the issuer must not keep a version from being disabled. */
export async function findLogins(hub: Deps, db: Db, secret: string): Promise<StoredLogins | undefined> {
  const issuer = await awaitOrUnreadable(findIssuer(hub, db, secret));
  return typeof issuer === 'object' ? readLogins(hub, db, secret, issuer) : undefined;
}

export async function changeOldPasswords(hub: Deps, tx: Tx, secret: string, change: OldPasswords): Promise<void> {
  const issuer = await findIssuer(hub, tx, secret);
  if (issuer !== undefined)
    await writeIssuer(tx, hub.vault, secret, { ...issuer, oldPasswords: { ...issuer.oldPasswords, ...change } });
}
