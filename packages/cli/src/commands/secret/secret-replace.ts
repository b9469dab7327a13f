/** `rollcall secret import --replace`: takes a mistaken import from its hosts, so that the hub can replace it. */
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

/** Sends the import to the hub, with these further fields. */
type Send = (fields: { readonly replace?: true }) => Promise<SecretRow>;

const RETRY_MS = 2_000;

/**
 * Imports a secret with `send`. With --replace, the hub exchanges it for the secret of this name in one transaction, if
 * nothing depends on that secret. If the hub refuses, the secret keeps its value and its hosts.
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

  // The operator may have taken long to answer.
  const secret = await context.hub().call(routes.showSecret, { params });
  assertUnused(secret);
  try {
    return await send({ replace: true });
  } catch (error) {
    // A hub of 0.6 ignores the field, and so gives no reason.
    if (isRollcallError(error, 'secret_exists') && error.details['reason'] === undefined)
      throw new RollcallError(error.code, { ...error.details, hint: 'Upgrade the hub to use --replace.' });
    // The hub checks this last, so it accepts the new value and its options.
    if (!isRollcallError(error, 'secret_received')) throw error;
  }
  return unassignAndReplace(context, secret, send);
}

async function unassignAndReplace(context: Context, { name, usedBy = [] }: SecretRow, send: Send): Promise<SecretRow> {
  const change = async (body: ParticipantsBody): Promise<void> => {
    if (usedBy.length > 0) await context.hub().call(routes.changeParticipants, { params: { name }, body });
  };
  using _held = context.io.machine.holdInterrupts();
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
  if (versions.length > 1) return 'it has already been rotated';
  if (dependents === undefined || unreported.length + ahead.length > 0) return 'the hub cannot tell what depends on it';
  const user = dependents.find(({ kind }) => kind !== 'issuer');
  if (user !== undefined) return `${nameDependent(user)} depends on it`;
  return recentCallers.length > 0 ? 'callers have sent its value' : undefined;
}

/** The hub refuses until each host has confirmed with a heartbeat that it has dropped the secret. */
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
