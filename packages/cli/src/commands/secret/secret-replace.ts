/** `rollcall secret import --replace`: removes a mistaken import, so that the command can import the right value. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { nameDependent } from '@rollcall/core/internal/dependents';
import { limits } from '@rollcall/core/limits';
import { routes, type SecretRow } from '@rollcall/protocol';
import { confirmChange, type YesOptions } from '../../questions/confirm-change.ts';
import { usageError } from '../../usage-error.ts';
import type { Context } from '../../verb.ts';

export interface ReplaceOptions extends YesOptions {
  readonly replace?: boolean;
  readonly weak?: boolean;
}

const RETRY_MS = 2_000;

/**
 * With --replace, deletes the secret of this name if nothing has ever depended on it. Call it with the new `value`, just
 * before the import. If it throws, the secret and its hosts are as before.
 */
export async function removeMistakenImport(
  context: Context,
  name: string,
  value: string,
  options: ReplaceOptions,
): Promise<void> {
  if (!options.replace) return;
  if (name === 'master') throw usageError('--replace applies only to shared tokens', 'Rotate the master key instead.');
  if (value.length < limits.importedTokenMinCharacters && !options.weak) throw new RollcallError('weak_secret');
  const params = { name };
  const secret = await context
    .hub()
    .call(routes.showSecret, { params })
    .catch((error: unknown) => {
      if (!isRollcallError(error, 'secret_unknown')) throw error;
    });
  if (secret === undefined) return;
  assertUnused(secret);
  await confirmChange(
    context,
    { deleteSecret: name },
    options,
    `Delete the present value of ${name}, and import this one?`,
  );

  // The operator may have taken long to answer.
  assertUnused(await context.hub().call(routes.showSecret, { params }));
  const { usedBy = [] } = secret;
  using _held = context.io.machine.holdInterrupts();
  if (usedBy.length > 0) await context.hub().call(routes.changeParticipants, { params, body: { remove: usedBy } });
  try {
    await deleteWhenDropped(context, name);
  } catch (error) {
    if (usedBy.length > 0) await context.hub().call(routes.changeParticipants, { params, body: { add: usedBy } });
    if (!isRollcallError(error, 'secret_received')) throw error;
    const hint =
      'These hosts did not confirm that they dropped the value, so nothing was replaced. Repeat the command when their agents run.';
    throw new RollcallError(error.code, { ...error.details, hint });
  }
}

function assertUnused(secret: SecretRow): void {
  const reason = findUse(secret);
  if (reason === undefined) return;
  const hint = `Nothing was changed. To give its users a new value, run \`rollcall rotation start ${secret.name}\`. Or import this value under another name.`;
  throw new RollcallError('secret_exists', { secret: secret.name, reason, hint });
}

/** Returns why programs may depend on the hub's value. An issuer only manages the value, and revokes nothing when it is deleted. */
function findUse({
  versions,
  dependents,
  recentCallers = [],
  unreported = [],
  ahead = [],
}: SecretRow): string | undefined {
  if (versions.length > 1) return 'it has been rotated, so it is no mistaken import';
  if (dependents === undefined || unreported.length + ahead.length > 0) return 'the hub cannot tell what depends on it';
  const user = dependents.find(({ kind }) => kind !== 'issuer');
  if (user !== undefined) return `${nameDependent(user)} depends on it`;
  return recentCallers.length > 0 ? 'callers have sent its value' : undefined;
}

/** The hub refuses until each host has confirmed with a heartbeat that it has dropped the secret. */
async function deleteWhenDropped(context: Context, name: string): Promise<void> {
  const { clock } = context.io;
  const endMs = clock.monotonic() + 2 * limits.heartbeatMaxMs;
  for (let attempt = 1; ; attempt += 1) {
    try {
      await context.hub().call(routes.deleteSecret, { params: { name } });
      return;
    } catch (error) {
      if (!isRollcallError(error, 'secret_received') || clock.monotonic() > endMs) throw error;
    }
    if (attempt === 1) context.progress('Waiting until the hosts have dropped the present value.');
    await clock.sleep(RETRY_MS);
  }
}
