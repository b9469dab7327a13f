/** Runs the command of a check while a program is being connected. */

import type { CheckCommand, RunCheck } from '@rollcall/agent/internal/checks';
import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { encodeBase64url } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { isComposeUnit } from '@rollcall/core/internal/units';
import { secretOf } from '@rollcall/core/issuers';
import { usageError } from '../../../usage-error.ts';
import type { Context } from '../../../verb.ts';
import type { TriedCheck } from '../target.ts';

const NONCE_BYTES = 16;

/** Returns who runs the command: the user of the unit, or without a systemd unit the owner of the program's file. */
export async function runnerOf(
  { io }: Context,
  unit: string | undefined,
  [path]: readonly string[],
): Promise<Omit<CheckCommand, 'command'>> {
  const needsUser = unit === undefined || isComposeUnit(unit);
  const owner = needsUser && path !== undefined ? await io.files.stat(path).catch(() => undefined) : undefined;
  return { ...(unit !== undefined && { unit }), ...(needsUser && { user: String(owner?.uid ?? 0) }) };
}

/** Returns a function that runs the command with one value, as the agent will. */
export async function prepareCheck({ io }: Context, check: CheckCommand, held: HeldSecret): Promise<RunCheck> {
  const { createProbeMarks, runCheck } = await import('@rollcall/agent/internal/checks');
  const marks = createProbeMarks(encodeBase64url(io.random(NONCE_BYTES)), held.assignment);
  return (value) => runCheck(check, value, marks.userAgentFor(value));
}

/** Runs the command with the current value, and once with a wrong one. Throws `check_unusable` if it never succeeds. */
export async function tryCheck(context: Context, check: CheckCommand, held: HeldSecret): Promise<TriedCheck> {
  if (held.versions.some(({ token }) => check.command.includes(secretOf(token))))
    throw usageError(
      'the check command contains the secret itself',
      'Make the command read it from "$SECRET_FILE" instead.',
    );
  const { createWrongValue, testValues } = await import('@rollcall/agent/internal/checks');
  const { send, accept } = held.assignment;
  const references = [send, ...accept.map(({ version }) => version).filter((version) => version !== send)].flatMap(
    (version) => held.versions.find((one) => one.version === version)?.token ?? [],
  );
  const wrong = createWrongValue(references[0] ?? '', context.io.random);
  const result = await testValues(await prepareCheck(context, check, held), { references, values: [], wrong });
  if (result.kind === 'inconclusive') throw new RollcallError('check_unusable', { cause: result.cause });
  const rejectsSent = !result.accepted.includes(references[0] ?? '');
  return { isHealthOnly: result.accepted.includes(wrong), ...(rejectsSent && { rejectsSentVersion: true }) };
}
