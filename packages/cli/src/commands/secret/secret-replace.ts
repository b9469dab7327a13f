/**
 * `rollcall secret import --replace`: replaces a secret that was imported with a wrong value, if nothing depends on it.
 * The hub refuses to replace a value that hosts have received, so the command first unassigns the secret from those
 * hosts, and waits until they have deleted it.
 */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { nameDependent } from '@rollcall/core/internal/dependents';
import { limits } from '@rollcall/core/limits';
import { type ParticipantsBody, routes, type SecretRow } from '@rollcall/protocol';
import { confirmChange, type YesOptions } from '../../questions/confirm-change.ts';
import { usageError } from '../../usage-error.ts';
import type { Context } from '../../verb.ts';

export interface ReplaceOptions extends YesOptions {
  readonly replace?: boolean;
}

/** Sends the import request to the hub, with `fields` added to it. */
type Send = (fields: { readonly replace?: true }) => Promise<SecretRow>;

const RETRY_MS = 2_000;

/**
 * Imports a secret by calling `send`, and returns the stored secret. With `--replace`, asks for confirmation, and then
 * has the hub replace an existing secret of this name in one transaction. If the hub refuses, the existing secret keeps
 * its value and its hosts.
 *
 * With `--replace`, throws `usage` for the master key, `secret_exists` if programs may depend on the existing value,
 * and `secret_received` if hosts do not confirm in time that they have deleted that value.
 */
export async function importOrReplace(
  context: Context,
  name: string,
  options: ReplaceOptions,
  send: Send,
): Promise<SecretRow> {
  if (!options.replace) return send({});
  if (name === 'master') throw usageError('--replace applies only to shared tokens', 'Rotate the master key instead.');
  const params = { name };
  const before = await context
    .hub()
    .call(routes.showSecret, { params })
    .catch((error: unknown) => {
      if (!isRollcallError(error, 'secret_unknown')) throw error;
    });
  if (before === undefined) return send({});
  assertUnused(before);
  const question = `Delete the current value of ${name}, and import this one?`;
  await confirmChange(context, { deleteSecret: name }, options, question);

  // Check again, because the secret may have come into use while the command waited for the confirmation.
  const secret = await context.hub().call(routes.showSecret, { params });
  assertUnused(secret);
  try {
    return await send({ replace: true });
  } catch (error) {
    // A hub of version 0.6 ignores the `replace` field, so its refusal has no reason.
    if (isRollcallError(error, 'secret_exists') && error.details['reason'] === undefined)
      throw new RollcallError(error.code, { ...error.details, hint: 'Upgrade the hub to use --replace.' });
    // The hub checks for `secret_received` last, so that error shows that the new value and its options are valid.
    if (!isRollcallError(error, 'secret_received')) throw error;
  }
  return unassignAndReplace(context, secret, send);
}

/**
 * Unassigns the secret from all its participants, and replaces it once the hosts have deleted it. After a failure,
 * assigns the secret to them again, unless the hub is unreachable.
 */
async function unassignAndReplace(context: Context, { name, usedBy = [] }: SecretRow, send: Send): Promise<SecretRow> {
  const change = async (body: ParticipantsBody): Promise<void> => {
    if (usedBy.length > 0) await context.hub().call(routes.changeParticipants, { params: { name }, body });
  };
  using _interruptGuard = context.io.machine.holdInterrupts();
  await change({ remove: usedBy });
  try {
    return await replaceWhenDropped(context, name, usedBy, send);
  } catch (error) {
    // The hub may have committed the new value, which the former hosts must not receive.
    if (isRollcallError(error, 'hub_unreachable')) throw error;
    await change({ add: usedBy });
    if (!isRollcallError(error, 'secret_received')) throw error;
    const hint =
      'These hosts did not confirm that they deleted the old value, so nothing was replaced. Repeat the command when their agents are running.';
    throw new RollcallError(error.code, { ...error.details, hint });
  }
}

/** Throws `secret_exists` if programs may depend on the secret's current value. */
function assertUnused(secret: SecretRow): void {
  const reason = findUse(secret);
  if (reason === undefined) return;
  const hint = `Nothing was changed. To give its users a new value, run \`rollcall rotation start ${secret.name}\`. Or import this value under another name.`;
  throw new RollcallError('secret_exists', { secret: secret.name, reason, hint });
}

/**
 * Returns the reason why programs may depend on the secret's current value, or `undefined` if there is none. An issuer
 * does not count: it only manages the credential, and revokes nothing when the secret is deleted.
 */
function findUse({
  versions,
  dependents,
  recentCallers = [],
  unreported = [],
  ahead = [],
}: SecretRow): string | undefined {
  if (versions.length > 1) return 'it has already been rotated';
  if (dependents === undefined || unreported.length + ahead.length > 0) return 'the hub cannot tell what depends on it';
  const user = dependents.find(({ kind }) => kind !== 'issuer');
  if (user !== undefined) return `${nameDependent(user)} depends on it`;
  return recentCallers.length > 0 ? 'callers have sent its value' : undefined;
}

/**
 * Repeats the replacement while the hub answers `secret_received`, which it does until each host has confirmed in a
 * heartbeat that it has deleted the secret. Throws that error after twice the longest heartbeat interval.
 */
async function replaceWhenDropped(
  context: Context,
  name: string,
  usedBy: readonly string[],
  send: Send,
): Promise<SecretRow> {
  const { clock } = context.io;
  const endMs = clock.monotonic() + 2 * limits.heartbeatMaxMs;
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await send({ replace: true });
    } catch (error) {
      if (!isRollcallError(error, 'secret_received') || clock.monotonic() > endMs) throw error;
    }
    if (attempt === 1)
      context.progress(
        `Waiting until the hosts have deleted the current value. If this command is interrupted, repeat it, or undo it with \`rollcall secret assign ${name} ${usedBy.join(' ')}\`.`,
      );
    await clock.sleep(RETRY_MS);
  }
}
