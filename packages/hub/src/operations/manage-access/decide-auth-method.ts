/**
 * Implements `auth-method allow`, `deny` and `reset`, which set the auth methods (`shared-token`, `host-token`, `mtls`)
 * that the hub accepts. A rule applies to the whole fleet, or to one host, where it overrides the fleet's rule.
 */

import {
  type AuthMethod,
  type AuthMethodPolicy,
  type AuthMethodRule,
  assertAuthMethodLeft,
  hostsNeeding,
  replacementsOf,
} from '@rollcall/core/auth-methods';
import { RollcallError } from '@rollcall/core/errors';
import { coverExclude } from '@rollcall/core/rotation';
import type { AuthMethodRow, DecideAuthMethodBody } from '@rollcall/protocol';
import {
  deleteAuthMethodRule,
  FLEET,
  findAuthMethodPolicy,
  writeAuthMethodRule,
} from '../../access/auth-methods/auth-policies.ts';
import { type Actor, auditChange } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { readHost } from '../../fleet/hosts/host-rows.ts';
import type { Caches, Hub } from '../../hub.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { observeAuthMethods, toAuthMethodRow, usesMtls } from './show-auth-methods.ts';

/**
 * Allows or denies an auth method for the fleet, or for `body.host`, and returns the resulting rule. Throws
 * `auth_method_in_use` if a denial for the fleet would lock out a host that `exclude` does not list, or
 * `no_auth_method_left` if no suitable method would remain.
 */
export async function decideAuthMethodRule(
  hub: Caches,
  authMethod: AuthMethod,
  body: DecideAuthMethodBody,
  actor: Actor,
): Promise<AuthMethodRow> {
  const { isAccepted, reason, host, exclude = [] } = body;
  assertReason(reason);
  const rule: AuthMethodRule = { isAccepted, reason, sinceMs: hub.clock.now() };
  return commitChange(hub, async (tx) => {
    const fleet = await findAuthMethodPolicy(tx, hub.vault, FLEET);
    const action = isAccepted ? 'auth_method.accepted' : 'auth_method.refused';
    if (host !== undefined) {
      await readHost(tx, hub.vault, host);
      const own: AuthMethodPolicy = { ...(await findAuthMethodPolicy(tx, hub.vault, host)), [authMethod]: rule };
      if (!isAccepted && authMethod === 'mtls') assertReplaceable(authMethod, fleet, own);
      if (!isAccepted) assertAuthMethodLeft(fleet, own, usesMtls(hub, hub.registry.get(host)));
      await writeAuthMethodRule(tx, hub.vault, { scope: host, authMethod, rule });
      await auditChange(hub, tx, actor, action, host, { authMethod, because: reason, excluded: [] });
      return toAuthMethodRow(authMethod, fleet, own);
    }
    if (!isAccepted) assertReplaceable(authMethod, fleet, {});
    const excluded = isAccepted ? [] : await checkExcluded(hub, tx, authMethod, exclude);
    await writeFleetRule(hub, tx, authMethod, rule);
    await auditChange(hub, tx, actor, action, 'fleet', { authMethod, because: reason, excluded });
    return toAuthMethodRow(authMethod, { ...fleet, [authMethod]: rule }, {});
  });
}

/** Sets the rule that applies unless a host has an override. */
export function writeFleetRule(
  hub: Pick<Hub, 'vault'>,
  tx: Tx,
  authMethod: AuthMethod,
  rule: AuthMethodRule,
): Promise<void> {
  return writeAuthMethodRule(tx, hub.vault, { scope: FLEET, authMethod, rule });
}

/**
 * Removes the host's override, so that the fleet rule applies again, and returns the resulting rule. Throws
 * `auth_method_undecided` if there is no override, or `no_auth_method_left` if the host would be locked out.
 */
export async function clearAuthMethodRule(
  hub: Caches,
  authMethod: AuthMethod,
  { host, reason }: { readonly host: string; readonly reason: string },
  actor: Actor,
): Promise<AuthMethodRow> {
  assertReason(reason);
  return commitChange(hub, async (tx) => {
    await readHost(tx, hub.vault, host);
    if (!(await deleteAuthMethodRule(tx, host, authMethod)))
      throw new RollcallError('auth_method_undecided', { host, authMethod });
    await auditChange(hub, tx, actor, 'auth_method.cleared', host, { authMethod, because: reason, excluded: [] });
    const own = await findAuthMethodPolicy(tx, hub.vault, host);
    const fleet = await findAuthMethodPolicy(tx, hub.vault, FLEET);
    assertAuthMethodLeft(fleet, own, usesMtls(hub, hub.registry.get(host)));
    return toAuthMethodRow(authMethod, fleet, own);
  });
}

function assertReplaceable(authMethod: AuthMethod, fleet: AuthMethodPolicy, host: AuthMethodPolicy): void {
  if (replacementsOf(authMethod, fleet, host).length === 0) throw new RollcallError('no_auth_method_left');
}

function assertReason(reason: string): void {
  if (reason.trim() === '') throw new RollcallError('malformed_request', { at: '/reason' });
}

/** Returns the excluded hosts. Throws unless they include every host that needs the auth method. */
async function checkExcluded(
  hub: Caches,
  tx: Tx,
  authMethod: AuthMethod,
  exclude: readonly string[],
): Promise<readonly string[]> {
  const { fleet, hosts } = await observeAuthMethods(hub, tx);
  const needing = hostsNeeding(authMethod, fleet, hosts);
  const participants = hosts.map(({ id }) => id);
  return coverExclude({ exclude, excluded: [] }, needing, participants, 'auth_method_in_use');
}
