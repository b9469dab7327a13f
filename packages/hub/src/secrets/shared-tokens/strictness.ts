/**
 * Whether unverified items stop a rotation, or only warn. A new hub stops for all of them, except those of the authority.
 * What is older than a check only warns, because its scripts expect no question, until an operator opts in.
 */

import type { TokenEvidence } from '@rollcall/core/rotation';
import type { Db } from '../../database/schema.ts';
import type { Caches } from '../../hub.ts';
import { readHubDefaults } from '../../legacy/old-hub.ts';
import { isOldSetup } from '../../legacy/old-setups.ts';
import { listUpgradedSecrets } from '../../legacy/upgraded-secrets.ts';
import { policyOf } from '../policy/policy.ts';
import { kindOfSecret } from '../versions/kind-of.ts';

interface StrictnessFacts {
  /** The hub's setting `unverified`. */
  readonly setting: 'stop' | 'warn' | undefined;
  /** The hub was created before 0.4.0. */
  readonly isOldHub?: boolean;
  /** The secret was created before 0.3.0. */
  readonly isOldSecret?: boolean;
  /** The secret's issuer. One from before 0.4.0 lacks `isStrict`. */
  readonly issuer?: { readonly isStrict?: boolean | undefined } | undefined;
  readonly isUnattended?: boolean;
  /** See `SecretKind`. No earlier script can have declared a secret of such a kind. */
  readonly isAlwaysStrict?: boolean;
}

export interface Strictness {
  /** Why all items of the secret only warn, if they do. */
  readonly warnsBecause: TokenEvidence['warnsBecause'];
  /** The checks of issuers that 0.4.0 has added only warn. */
  readonly hasOldIssuer: boolean;
  /** Stores without an agent only warn, and a new pool gets no rule for its vanished hosts. A pool's own rule always applies. */
  readonly storesOnlyWarn: boolean;
  readonly authorityOnlyWarns: boolean;
}

export function decideStrictness({
  setting: ofHub,
  isOldHub,
  isOldSecret,
  issuer,
  isUnattended,
  isAlwaysStrict,
}: StrictnessFacts): Strictness {
  const setting = isAlwaysStrict === true ? 'stop' : ofHub;
  const mayWarn = setting !== 'stop';
  // Nobody would read the warnings of an unattended secret.
  const isSpared = mayWarn && isUnattended !== true;
  return {
    warnsBecause: setting === 'warn' ? 'setting' : isSpared && isOldSecret === true ? 'upgrade' : undefined,
    hasOldIssuer: isSpared && issuer !== undefined && issuer.isStrict !== true,
    storesOnlyWarn: mayWarn && isOldHub === true,
    authorityOnlyWarns: mayWarn,
  };
}

/** The facts that need no query. */
export function knownFacts(hub: Caches, secret: string): StrictnessFacts {
  return {
    setting: hub.settings.unverified,
    isUnattended: policyOf(hub, secret).unattended === true,
    isAlwaysStrict: kindOfSecret(hub.secrets, secret).isAlwaysStrict,
  };
}

/** Each round of a rotation asks, so the hub's age is read only if the secret `hasOrphans`. */
export async function readStrictness(
  hub: Caches,
  db: Db,
  secret: string,
  { issuer, hasOrphans = false }: Pick<StrictnessFacts, 'issuer'> & { readonly hasOrphans?: boolean } = {},
): Promise<Strictness> {
  const facts = knownFacts(hub, secret);
  const isOldHub = hasOrphans && facts.setting !== 'stop' && !(await readHubDefaults(db, hub.vault)).stopsForOrphans;
  const isOldSecret = facts.setting === undefined && (await listUpgradedSecrets(db, hub.vault, secret)).length > 0;
  return decideStrictness({ ...facts, isOldHub, isOldSecret, issuer });
}

/** Whether a suspected reader, or a rotation without any program, only warns. That also holds for unattended secrets and keys. */
export async function hasOldSetup(hub: Caches, db: Db, secret: string): Promise<boolean> {
  return hub.settings.unverified !== 'stop' && (await isOldSetup(db, hub.vault, secret));
}
