/** Connects a unit with its wrapper, grants and files, and disconnects any unit. */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { needsRestart } from '@rollcall/core/internal/units';
import { type ConfigSource, readAgentConfig, shellWord } from '@rollcall/protocol';
import type { Credential } from '@rollcall/run/internal/credentials';
import { removeFront } from '../fronts/change-front.ts';
import { readFront } from '../fronts/front-files.ts';
import { loadAgent } from '../optional-package.ts';
import { deleteTokenFiles } from '../run/delete-token-files.ts';
import { VARIABLE_WAIT_MS } from '../run/find-secret.ts';
import { register } from '../run/register.ts';
import { removeService } from '../services/change-service.ts';
import { type AgentSetup, readStatus, tokenFilesOf } from '../services/local-agent.ts';
import { manageFile, readHeldSecrets, releaseFile, reread } from '../services/managed-files.ts';
import type { Context } from '../verb.ts';
import { type Connection, hasFront, readConnections, unneeded, withoutFile } from './drop-in.ts';
import { guardUnitKey } from './guard-keys.ts';
import { guardList } from './guard-list.ts';
import { guardMove } from './guard-move.ts';
import type { UnitPlan } from './plan-unit.ts';
import { checksToken, readRunClaims, readWrapperStates } from './prove-unit.ts';
import { isUnitFile, readIfFile, readProperties } from './read-unit.ts';
import { isUnproven, switchUnit } from './switch-unit.ts';

/** systemd's own default. */
const PLAIN_START_MS = 90_000;

/** An equal drop-in is not enough, because an earlier command may have been interrupted. */
export async function isApplied(
  context: Context,
  setup: AgentSetup,
  { from, to }: UnitPlan,
  restarts: boolean,
): Promise<boolean> {
  const existing = tokenFilesOf(setup).flatMap(({ name, path }) => [name, path]);
  if (from?.text !== to.text || !to.needs.every((one) => existing.includes(one))) return false;
  if (await isUnproven(context, to.unit)) return false;
  return !restarts || (await readWrapperStates(setup, to.name)).length > 0;
}

export async function connectUnit(
  context: Context,
  before: AgentSetup,
  plan: UnitPlan,
  restarts: boolean,
): Promise<void> {
  const { from, to, startTimeoutMs } = plan;
  const ports: number[] = [];
  for (const port of to.ports) if ((await context.io.machine.listenersAt(port)).length > 0) ports.push(port);
  // At a port that a wrapper has already, the callers come from loopback before and after.
  const moved = restarts ? ports.filter((port) => !(from?.isWrapped && from.ports.includes(port))) : [];
  const guard = moved.length > 0 ? await guardMove(context.io.machine, to.unit, plan.options, moved) : undefined;
  const added: string[] = [];
  try {
    for (const one of plan.wanted) await register(context, await reread(context, before), one, plan.grant);
    await guardKeys(context, before, plan);
    for (const file of plan.files) if (await manageFile(context, before, file)) added.push(file.path);
    await assertOwnVariables(context, before, plan);
    // The wrapper restarts the program from now on.
    if (from?.isWrapped === false) await replacePlain(context, before, from, undefined);
    await switchUnit(context, {
      setup: await reread(context, before),
      unit: to.unit,
      from: from?.isWrapped ? from : undefined,
      to,
      ports,
      restarts,
      startTimeoutMs,
      guard,
    });
  } catch (error) {
    for (const path of added) await releaseFile(context, before, path).catch(() => undefined);
    if (from?.isWrapped === false) await context.io.configFiles.put(from);
    await restoreAgent(context, before, to.needs);
    await deleteTokenFiles(context, before, to.needs);
    throw error;
  }
  if (from !== undefined) await release(context, before, from);
}

/** Call before the agent manages the unit's files, because it replaces an old key there at once. */
async function guardKeys(context: Context, setup: AgentSetup, plan: UnitPlan): Promise<void> {
  const { DEFAULT_VARIABLE } = await import('@rollcall/run/internal/credentials');
  const { unit, options, wanted, files } = plan;
  const connected = files.map(({ path }) => path);
  // Many programs load this file by themselves.
  const dotenv = `${unit.properties['WorkingDirectory']?.replace(/^[!-]/, '') ?? ''}/.env`;
  const paths = [...new Set([await context.io.configFiles.realPath(dotenv).catch(() => dotenv), ...connected])];
  const credentials = await readCredentials(context, setup, plan);
  for (const held of await readHeldSecrets(context, setup)) {
    const given = [...credentials, ...wanted].find(({ secret }) => secret === held.secret);
    if (given === undefined || keepsKeys(plan, held.secret)) continue;
    const key = { ...held, variable: given.variable ?? DEFAULT_VARIABLE };
    for (const path of paths) {
      const text = String(await readIfFile(context, path));
      await guardList(unit, { path, text, isConnected: connected.includes(path) }, key, options);
    }
    // A variable of the unit hides the key in .env already.
    await guardUnitKey(context, unit, unit.variables.has(key.variable) ? connected : paths, key, options);
  }
}

/** Whether a wrapper already gives the unit this secret, in the same variable and at the same places. */
function keepsKeys({ from, to, files }: UnitPlan, secret: string): boolean {
  if (!from?.isWrapped || !from.secrets.includes(secret)) return false;
  const variableIn = ({ text }: Connection): string | undefined =>
    new RegExp(`--secret "?(\\w+)=${secret}"? `).exec(text)?.[1];
  return (
    variableIn(from) === variableIn(to) &&
    files.every(({ path, dropIns }) => from.needs.includes(path) && dropIns.length === 0)
  );
}

/** `rollcall run` refuses two secrets with one variable. */
async function assertOwnVariables(context: Context, setup: AgentSetup, plan: UnitPlan): Promise<void> {
  const { environmentOf } = await import('@rollcall/run/internal/credentials');
  environmentOf(await readCredentials(context, setup, plan), undefined);
}

/** Only a grant tells the default variable of its secret. */
async function readCredentials(context: Context, setup: AgentSetup, { wanted }: UnitPlan): Promise<Credential[]> {
  const { listRunFiles } = await import('@rollcall/run/internal/launch');
  const { clock } = context.io;
  const fileOf = (name: string) =>
    listRunFiles(`${setup.home}/tokens`).find(({ secret, variable }) => secret === name && variable !== undefined);
  // `rollcall run` would wait for this too, but with the port closed.
  const endMs = clock.monotonic() + VARIABLE_WAIT_MS;
  while (wanted.some(({ secret }) => !fileOf(secret)) && clock.monotonic() < endMs) await clock.sleep(100);
  const held = await readHeldSecrets(context, setup);
  return wanted.flatMap(({ secret, variable }) => {
    const [file, token] = [fileOf(secret), held.find((one) => one.secret === secret)?.versions[0]];
    return file && token ? { ...file, ...token, variable: variable ?? file.variable ?? undefined } : [];
  });
}

/** Gives these grants and files the settings of `before`. */
export async function restoreAgent(context: Context, before: AgentSetup, needs: readonly string[]): Promise<void> {
  const { configFiles } = context.io;
  const isNeeded = (source: ConfigSource): boolean =>
    readAgentConfig(source, {}).tokenFiles?.some(({ name, path }) => needs.includes(name) || needs.includes(path)) ===
    true;
  for (const { file, text } of (await reread(context, before)).dropIns.filter(isNeeded)) {
    const former = before.dropIns.find((source) => source.file === file);
    if (former === undefined) await configFiles.remove(file);
    else if (former.text !== text) await configFiles.put({ path: file, text: former.text });
  }
  // The error that led here matters more, and a stopped agent reads the files when it starts.
  await (await loadAgent(context.io)).reloadAgent(before.stateDir).catch(() => undefined);
}

export interface Disconnected {
  readonly restarted: boolean;
  /** Names of grants, and paths of files. */
  readonly released: readonly string[];
}

export async function disconnectUnit(
  context: Context,
  setup: AgentSetup,
  from: Connection,
  isForced: boolean,
): Promise<Disconnected> {
  const { unit, ports, isWrapped } = from;
  const isRunning = needsRestart(await readProperties(context, unit));
  const restarts = isWrapped && isRunning;
  if (isRunning && !isForced) await assertNotRotating(context, setup, from);
  using _held = context.io.machine.holdInterrupts();
  await (isWrapped
    ? switchUnit(context, { setup, unit, from, to: undefined, ports, restarts, startTimeoutMs: PLAIN_START_MS })
    : replacePlain(context, setup, from, undefined));
  return { restarted: restarts, released: await release(context, setup, from) };
}

/** Throws `unit_rotating` if the program would lose a version together with its wrapper or front. */
export async function assertNotRotating(context: Context, setup: AgentSetup, from: Connection): Promise<void> {
  const { unit, secrets, isWrapped } = from;
  const checked = isWrapped ? checksToken(from) && secrets[0] : (await readFront(context, setup, unit))?.check?.secret;
  const { tokens = [] } = (await readStatus(context, setup.stateDir).catch(() => undefined)) ?? {};
  const rotating = tokens.find(
    ({ secret, isKey, accepts }) =>
      accepts.length > 1 && (secret === checked || (isWrapped && isKey && secrets.includes(secret))),
  );
  if (rotating) throw new RollcallError('unit_rotating', { secret: rotating.secret });
}

/** Throws `unit_depends` if a unit would lose its last file, and with it a front that may be its only check. */
export function assertFrontsStay(connections: readonly Connection[], paths: readonly string[]): void {
  const { unit } = connections.find((one) => hasFront(one) && one.needs.every((need) => paths.includes(need))) ?? {};
  const hint =
    unit && `That would also end its front. Remove the unit first: \`rollcall service remove ${shellWord(unit)}\`.`;
  if (hint) throw new RollcallError('unit_depends', { hint });
}

/** Takes a file from the chosen units without a wrapper. A unit without another file is no longer connected. */
export async function detachFile(
  context: Context,
  setup: AgentSetup,
  path: string,
  isChosen: (connection: Connection) => boolean | undefined,
): Promise<void> {
  for (const one of await readConnections(context, await reread(context, setup)))
    if (!one.isWrapped && one.needs.includes(path) && isChosen(one))
      await replacePlain(context, setup, one, withoutFile(setup, one, path));
}

async function replacePlain(
  context: Context,
  setup: AgentSetup,
  from: Connection,
  to: Connection | undefined,
): Promise<void> {
  const { io } = context;
  await (to ? io.configFiles.put(to) : io.configFiles.remove(from.path));
  await (await loadAgent(io)).reloadAgent(setup.stateDir).catch((error: unknown) => {
    // A stopped agent reads the files when it starts.
    if (!isRollcallError(error, 'agent_not_running')) throw error;
  });
  const front = to === undefined ? await readFront(context, setup, from.unit) : undefined;
  if (front !== undefined) await removeFront(context, setup, front);
}

/** Ends the grants and files that no unit needs any more, and returns them. */
export async function release(context: Context, setup: AgentSetup, ended: Connection): Promise<string[]> {
  const claims = await readRunClaims(setup);
  // Other programs of the same user share a grant.
  const isHeld = (name: string): boolean => claims.get(name)?.some(({ kind }) => kind === 'holds') === true;
  const reloadsAnother = (file: string): boolean =>
    !isUnitFile(file) && tokenFilesOf(setup).some(({ path, reload }) => path === file && reload !== undefined);
  const released = unneeded(ended, await readConnections(context, await reread(context, setup))).filter(
    (one) => !isHeld(one) && !reloadsAnother(one),
  );
  for (const one of released)
    await (one.includes('/') ? releaseFile : removeService)(context, await reread(context, setup), one);
  await deleteTokenFiles(context, setup, released);
  return released;
}
