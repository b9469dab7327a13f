/**
 * Decides whether unverified items stop a rotation or only cause a warning. An unverified item is something that a
 * phase depends on, but that Rollcall cannot observe.
 *
 * By default, a new hub stops for all such items, except in a rotation of the authority. For a hub, secret or issuer
 * that is older than a check, that check only warns until an operator opts in, because existing scripts do not expect
 * the rotation to stop. The hub's setting `unverified` overrides the default.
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
  /** The secret's kind always stops, whatever the setting (see `SecretKind`). No older script can have declared it. */
  readonly isAlwaysStrict?: boolean;
}

export interface Strictness {
  /** Why all items of the secret only warn, or `undefined` if they stop the rotation. */
  readonly warnsBecause: TokenEvidence['warnsBecause'];
  /** Whether the checks of issuers that Rollcall 0.4.0 added only warn. */
  readonly hasOldIssuer: boolean;
  /**
   * Whether stores that have lost their agent only warn, and a new pool has no default rule for its vanished hosts. A
   * pool's own rule always applies.
   */
  readonly storesOnlyWarn: boolean;
  readonly authorityOnlyWarns: boolean;
}

/** Returns which unverified items only warn, given these facts. */
export function decideStrictness({
  setting: hubSetting,
  isOldHub,
  isOldSecret,
  issuer,
  isUnattended,
  isAlwaysStrict,
}: StrictnessFacts): Strictness {
  const setting = isAlwaysStrict === true ? 'stop' : hubSetting;
  const mayWarn = setting !== 'stop';
  // Nobody would read the warnings of an unattended secret.
  const mayWarnForAge = mayWarn && isUnattended !== true;
  return {
    warnsBecause: setting === 'warn' ? 'setting' : mayWarnForAge && isOldSecret === true ? 'upgrade' : undefined,
    hasOldIssuer: mayWarnForAge && issuer !== undefined && issuer.isStrict !== true,
    storesOnlyWarn: mayWarn && isOldHub === true,
    authorityOnlyWarns: mayWarn,
  };
}

/** Returns the facts for `decideStrictness` that need no database query. */
export function knownFacts(hub: Caches, secret: string): StrictnessFacts {
  return {
    setting: hub.settings.unverified,
    isUnattended: policyOf(hub, secret).unattended === true,
    isAlwaysStrict: kindOfSecret(hub.secrets, secret).isAlwaysStrict,
  };
}

/**
 * Reads the facts for a secret, and returns its strictness. Every round of a rotation calls this, so the hub's age is
 * read only with `hasOrphans`, which says that a host has left stores or services behind. Without it, `storesOnlyWarn`
 * is always false.
 */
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

/**
 * Returns whether a suspected reader of a managed file, or a rotation without any program, only warns, because the
 * secret was set up before those checks existed. This also applies to unattended secrets and to keys.
 */
export async function hasOldSetup(hub: Caches, db: Db, secret: string): Promise<boolean> {
  return hub.settings.unverified !== 'stop' && (await isOldSetup(db, hub.vault, secret));
}
