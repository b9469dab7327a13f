/** Takes the offer of a Kubernetes Secret: as the first value of a secret, or as one more place of a known value. */

import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { allowsUri, type OfferedStore } from '@rollcall/core/internal/adoption';
import { isDatabaseUrl, sentTextOf, shapedOf, urlWithPassword } from '@rollcall/core/internal/credentials';
import { pickDeclaration } from '@rollcall/core/internal/declaring';
import { camelKeys } from '@rollcall/core/internal/fleet-file';
import { type Actor, auditChange } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import { type Permission, permissions } from '../../secrets/adoption/permissions.ts';
import { changeUnadopted } from '../../secrets/adoption/unadopted.ts';
import { readDeclaration } from '../../secrets/policy/declarations.ts';
import { updateVerifiers } from '../../secrets/probes/change-verifiers.ts';
import { listRisks, setRisks } from '../../secrets/rotation/acceptances.ts';
import { findSecret, listVersions } from '../../secrets/versions/secrets.ts';
import { textOf } from '../../secrets/versions/value-text.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { storeSecret } from '../manage-secrets/create-secret.ts';
import { storeDeclaration } from '../manage-secrets/declare-secret.ts';
import { readPolicy, writePolicy } from '../schedule/policies.ts';

/** The caller has checked that the host may have the secret. No `tokens`: the team asks for the hub's value. */
export async function adoptStore(
  hub: Using<'evidence'>,
  { secret, uri, isLogin }: OfferedStore & { readonly isLogin?: boolean },
  tokens: readonly string[],
  actor: Actor,
): Promise<{ readonly isOutdated: boolean }> {
  const { vault } = hub;
  const isOutdated = await commitChange(hub, async (tx) => {
    const { from = [], waiting } = (await permissions.find(tx, vault, secret)) ?? {};
    if (!allowsUri(from, uri)) throw new RollcallError('adoption_forbidden');
    if ((await findSecret(tx, vault, secret)) === undefined) {
      const [token] = tokens;
      // A declared use is the admin's word that no issuer is needed.
      if (isLogin && waiting?.declared.use === undefined && !urlWithPassword(token))
        throw new RollcallError('adoption_of_password');
      if (token === undefined || tokens.length > 1) throw new RollcallError('adoption_ambiguous');
      // A rotation would replace the whole URL with a random token.
      if (isDatabaseUrl(token) || urlWithPassword(token)) throw new RollcallError('adoption_needs_issuer');
      const first = { value: encodeBase64url(utf8(token)), usedBy: waiting?.declared.used_by ?? [] };
      await storeSecret(hub, tx, secret, { ...pickDeclaration(waiting?.declared ?? {}), ...first }, actor);
    }
    const versions = await listVersions(tx, vault, secret);
    const found = tokens.map((token) => {
      const known =
        versions.find(({ digest }) => Buffer.from(digest).equals(vault.digest(utf8(token)))) ??
        versions.find((version) => isWrittenAs(textOf(version) ?? '', tokens));
      if (known === undefined) throw new RollcallError('adoption_value_differs');
      return known;
    });
    if (waiting !== undefined) {
      await changeUnadopted(hub, tx, secret, { added: from });
      await carryOut(hub, tx, secret, waiting);
      await permissions.write(tx, vault, secret, { from });
    }
    const details = { store: uri, versions: found.map(({ version }) => String(version)) };
    await auditChange(hub, tx, actor, 'secret.store_adopted', secret, details);
    return found.length === 0 || found.some(({ state }) => state === 'disabled' || state === 'destroyed');
  });
  hub.nudgeRotation();
  return { isOutdated };
}

/** Whether the keys have a shaped version: its whole text, or its secret with others of its variables. */
function isWrittenAs(value: string, tokens: readonly string[]): boolean {
  const shaped = shapedOf(value);
  if (shaped?.shape !== 'variables') return shaped !== undefined && tokens.every((one) => one === sentTextOf(value));
  const { members, secret } = shaped;
  return tokens.includes(members[secret] ?? '') && tokens.every((one) => Object.values(members).includes(one));
}

/** An operator may have imported the value by hand, and have made later choices, which stay. */
async function carryOut(
  hub: Using<'evidence'>,
  tx: Tx,
  secret: string,
  { declared, by }: NonNullable<Permission['waiting']>,
): Promise<void> {
  const { policy, verifiers = {}, accepted_risks: risks } = declared;
  if ((await readDeclaration(tx, hub.vault, secret)).use === undefined)
    await storeDeclaration(hub, tx, secret, pickDeclaration(declared), by);
  for (const [name, verifier] of Object.entries(verifiers))
    await updateVerifiers(hub, tx, secret, { add: { name, header: 'X-Node-Token', ...verifier } }, by);
  if (policy && Object.keys(await readPolicy(hub, tx, secret)).length === 0)
    await writePolicy(hub, tx, secret, camelKeys(policy), by);
  if (risks && (await listRisks(tx, hub.vault, secret)).length === 0) await setRisks(hub, tx, secret, risks, by);
}
