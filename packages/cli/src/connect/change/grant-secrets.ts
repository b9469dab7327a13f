/**
 * Sets up the secrets of a unit that `rollcall service connect` wraps in `rollcall run`. Each secret needs a grant: a
 * token file that the agent keeps current, and that the unit's user may read. The wrapper passes the secret to the
 * program in an environment variable.
 */

import { workingDirectoryOf } from '@rollcall/core/internal/units';
import type { Credential } from '@rollcall/run/internal/credentials';
import { VARIABLE_WAIT_MS } from '../../run/find-secret.ts';
import { register } from '../../run/register.ts';
import { type AgentSetup, reread } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { readHeldSecrets } from '../find/held-secrets.ts';
import { readIfFile, realPathOf } from '../find/read-unit.ts';
import { guardUnitKey } from '../plan/guard-keys.ts';
import { guardList } from '../plan/guard-list.ts';
import type { WrapperPlan } from '../plan/wrapper/plan-wrapper.ts';
import type { Connection } from '../records/connection.ts';

/**
 * Registers a grant for each secret of the plan. Then throws `key_still_needed` if the wrapper would replace an
 * encryption key that the program may still need. Call it before the agent manages the unit's files, because the agent
 * replaces an old key in them immediately.
 */
export async function grantSecrets(context: Context, setup: AgentSetup, plan: WrapperPlan): Promise<void> {
  for (const one of plan.wanted) await register(context, await reread(context, setup), one, plan.grant);
  await guardWrapperKeys(context, setup, plan);
}

/** Throws if connecting would take a key away from the program, in its variables, its files or its `.env`. */
async function guardWrapperKeys(context: Context, setup: AgentSetup, plan: WrapperPlan): Promise<void> {
  const { DEFAULT_VARIABLE } = await import('@rollcall/run/internal/credentials');
  const { unit, options, wanted, files } = plan;
  const connected = files.map(({ path }) => path);
  // Include .env, because many programs load that file by themselves.
  const dotenv = `${workingDirectoryOf(unit.properties) ?? ''}/.env`;
  const paths = [...new Set([await realPathOf(context, dotenv), ...connected])];
  const credentials = await readCredentials(context, setup, plan);
  for (const held of await readHeldSecrets(context, setup)) {
    const given = [...credentials, ...wanted].find(({ secret }) => secret === held.secret);
    if (given === undefined || keepsKeys(plan, held.secret)) continue;
    const key = { ...held, variable: given.variable ?? DEFAULT_VARIABLE };
    for (const path of paths) {
      const text = String(await readIfFile(context, path));
      await guardList(unit, { path, text, isConnected: connected.includes(path) }, key, options);
    }
    // If the unit sets the variable itself, that already overrides the key in .env, so leave that file out.
    await guardUnitKey(context, unit, unit.variables.has(key.variable) ? connected : paths, key, options);
  }
}

/** Whether a wrapper already gives the unit this secret, in the same variable and the same settings of its files. */
function keepsKeys({ from, to, files }: WrapperPlan, secret: string): boolean {
  if (!from?.isWrapped || !from.secrets.includes(secret)) return false;
  const variableIn = ({ text }: Connection): string | undefined =>
    new RegExp(`--secret "?(\\w+)=${secret}"? `).exec(text)?.[1];
  return (
    variableIn(from) === variableIn(to) &&
    files.every(({ path, dropIns }) => from.needs.includes(path) && dropIns.length === 0)
  );
}

/** Throws `usage` if two of the unit's secrets would use the same variable, which `rollcall run` would refuse. */
export async function assertOwnVariables(context: Context, setup: AgentSetup, plan: WrapperPlan): Promise<void> {
  const { environmentOf } = await import('@rollcall/run/internal/credentials');
  environmentOf(await readCredentials(context, setup, plan), undefined);
}

/**
 * Returns the credential and the environment variable for each requested secret. Waits for the agent to write the
 * grants' token files, because only they contain a secret's default variable. Omits a secret whose file does not appear
 * in time.
 */
async function readCredentials(context: Context, setup: AgentSetup, { wanted }: WrapperPlan): Promise<Credential[]> {
  const { listRunFiles } = await import('@rollcall/run/internal/launch');
  const { clock } = context.io;
  const fileOf = (name: string) =>
    listRunFiles(`${setup.home}/tokens`).find(({ secret, variable }) => secret === name && variable !== undefined);
  // `rollcall run` would also wait for these files, but the program's port would be closed during that wait.
  const endMs = clock.monotonic() + VARIABLE_WAIT_MS;
  while (wanted.some(({ secret }) => !fileOf(secret)) && clock.monotonic() < endMs) await clock.sleep(100);
  const held = await readHeldSecrets(context, setup);
  return wanted.flatMap(({ secret, variable }) => {
    const file = fileOf(secret);
    const token = held.find((one) => one.secret === secret)?.versions[0];
    return file && token ? { ...file, ...token, variable: variable ?? file.variable ?? undefined } : [];
  });
}
