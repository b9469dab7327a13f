/**
 * Plans the connection of a unit with a wrapper, without changing anything. A systemd drop-in then starts the program
 * through `rollcall run`, which passes it the current secrets and can take over its ports. Each secret needs a grant,
 * which lets the unit's user read it.
 */

import { basename, resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { namesHash } from '@rollcall/core/internal/managed-files';
import { needsRestart } from '@rollcall/core/internal/units';
import { shellWord } from '@rollcall/protocol';
import { DEFAULT_STATE_DIR } from '../../../config/agent-state.ts';
import { type Grant, readGrant, readSecrets, readTimeout, type WantedSecret } from '../../../run/read-options.ts';
import { isRegistered, tokenFileNameOf } from '../../../run/register.ts';
import { type AgentSetup, choiceFlags, tokenFilesOf } from '../../../services/local-agent.ts';
import { type Context, optionKeyOf, type VerbOptions } from '../../../verb.ts';
import type { Unit } from '../../find/read-unit.ts';
import { isUnproven, readWrapperStates } from '../../find/wrapper-claims.ts';
import { type Connection, findKept, type UnitRecord, wrappedConnection } from '../../records/connection.ts';
import { serviceNameOf } from '../../records/unit-names.ts';
import type { UnitSurvey } from '../plan-places.ts';
import { checkRewrite } from './check-rewrite.ts';
import { assertWrappable } from './evaluate-unit.ts';
import { planPorts } from './plan-ports.ts';
import { assertNameFree, withDefaults } from './run-options.ts';
import { findValues, variableFor } from './secret-values.ts';
import { movesPort, placeholderOf, rewriteCommand, wrapCommand } from './wrap-command.ts';

export interface WrapperPlan extends UnitSurvey {
  readonly kind: 'wrapper';
  /** Why the unit needs a wrapper. */
  readonly reason: string;
  /** The plan is already in effect: the same drop-in has passed its test, and its grants and wrapper exist. */
  readonly isApplied: boolean;
  readonly to: Connection;
  readonly wanted: readonly WantedSecret[];
  readonly grant: Grant;
  readonly startTimeoutMs: number;
  /**
   * The ports that the operator has changed to `--to` in the program's own configuration. An undo cannot change them
   * back.
   */
  readonly movedByHand: readonly number[];
}

/**
 * Returns the plan, including the drop-in with the wrapped commands. `flags` are the options that are passed on to
 * `rollcall run`. Throws `unit_unsupported` if the unit cannot be wrapped, and other errors if its options conflict.
 */
export async function planWrapper(
  context: Context,
  setup: AgentSetup,
  survey: UnitSurvey,
  reason: string,
  flags: readonly VerbOptions[],
): Promise<WrapperPlan> {
  const { unit, connections, from, all, held, files } = survey;
  const others = connections.filter((one) => one !== from);
  const passed = files.flatMap(({ path, isUnitFile }) => (isUnitFile ? [] : path));
  assertWrappable(
    unit,
    files.map(({ path }) => path),
    choiceFlags(survey.options),
  );
  assertNoLoadedHash(survey);
  const options = withDefaults(survey);
  const wanted = readSecrets(options);
  const { moves, ports, to } = await planPorts(context, options, from, others);
  const rewrite = { moves, ...findValues(unit, wanted, held) };
  const programs = unit.commands.map((one) => rewriteCommand(unit, one, rewrite));
  const movedByHand = ports.filter((port) => !movesPort(unit, rewrite, port));
  for (const program of programs) checkRewrite(unit, program, all);
  const isInArguments = (one: WantedSecret): boolean =>
    programs.some(({ words }) => words.join().includes(placeholderOf(variableFor(one))));
  const secret = wanted.map((one) =>
    one.variable || isInArguments(one) ? `${variableFor(one)}=${one.secret}` : one.secret,
  );
  const state = setup.stateDir === DEFAULT_STATE_DIR ? undefined : setup.stateDir;
  const wrapper = [
    ...context.io.machine.ownCommand(),
    'run',
    ...formatFlags(flags, { ...options, secret, to, state, file: passed.sort() }),
  ];
  const commands = programs.map((program) => wrapCommand(wrapper, program));

  const { User = 'root' } = unit.properties;
  const grant = ['root', '0'].includes(User) ? {} : readGrant(User);
  const name = options.name ?? serviceNameOf(unit);
  if (options.listen && !from?.needs.includes(name)) await assertNameFree(context, setup, name);
  // Called only because it throws if an existing token file conflicts with the grant.
  for (const one of wanted) isRegistered(setup, one, grant);
  const needs = [...wanted.map((one) => tokenFileNameOf(one, grant)), ...files.map(({ path }) => path)].sort();
  const keeps = findKept(setup, needs, connections);
  const record: UnitRecord = { name, secrets: wanted.map((one) => one.secret), needs, keeps, ports, to };
  const startTimeoutMs = readTimeout('--start-timeout', options.startTimeout);
  // Keep a drop-in from version 0.5.0, which has no additional settings, so that repeating its command restarts
  // nothing.
  const bare = wrappedConnection(unit.id, record, commands, []);
  const kept = bare.text === from?.text ? bare : wrappedConnection(unit.id, record, commands, listKeptSettings(unit));
  const isApplied = await isInEffect(context, setup, survey, kept);
  return { ...survey, kind: 'wrapper', reason, isApplied, to: kept, wanted, grant, startTimeoutMs, movedByHand };
}

/** Throws `unit_unsupported` if a variable contains a hash of a secret. A wrapper updates values, but not hashes. */
function assertNoLoadedHash({ files }: UnitSurvey): void {
  const loaded = files.flatMap(({ isLoaded, copies }) => (isLoaded ? copies : []));
  const { name } = loaded.find((copy) => copy.verdict === 'place' && namesHash(copy.name)) ?? {};
  if (name === undefined) return;
  const hint = `Move the hash into a file that the program opens itself. If it is unused, add --skip ${shellWord(name)}.`;
  throw new RollcallError('unit_unsupported', { reason: `\`rollcall run\` cannot update ${name} in a variable`, hint });
}

/**
 * Returns the `[Service]` lines that preserve the unit's behavior. Without them, the journal would show the wrapper's
 * name, and a PID file would make systemd treat the wrapper's child as the main process.
 */
function listKeptSettings({ settings, commands }: Unit): string[] {
  const isSet = (name: string): boolean => Boolean(settings.findLast(([key]) => key === name)?.[1]);
  return [
    ...(isSet('SyslogIdentifier') ? [] : [`SyslogIdentifier=${basename(commands[0]?.words[0] ?? '')}`]),
    ...(isSet('PIDFile') ? ['PIDFile='] : []),
  ];
}

/** Converts option values back to command-line arguments, with absolute paths for files. */
function formatFlags(
  flags: readonly VerbOptions[],
  values: Readonly<Record<string, string | boolean | readonly string[] | undefined>>,
): string[] {
  return flags.flatMap((option) => {
    const [flag = '', kind] = option.flags.split(' ');
    const value = values[optionKeyOf(option)] ?? false;
    if (typeof value === 'boolean') return value ? flag : [];
    return [value].flat().flatMap((text) => [flag, kind === '<file>' ? resolve(text) : text]);
  });
}

/**
 * Whether the connection `to` is already fully in effect. An identical drop-in is not enough, because an earlier
 * command may have been interrupted.
 */
async function isInEffect(
  context: Context,
  setup: AgentSetup,
  { unit, from }: UnitSurvey,
  to: Connection,
): Promise<boolean> {
  const existing = tokenFilesOf(setup).flatMap(({ name, path }) => [name, path]);
  if (from?.text !== to.text || !to.needs.every((one) => existing.includes(one))) return false;
  if (await isUnproven(context, to.unit)) return false;
  return !needsRestart(unit.properties) || (await readWrapperStates(setup, to.name)).length > 0;
}
