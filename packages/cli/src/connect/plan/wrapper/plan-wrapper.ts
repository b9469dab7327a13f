/** Works out everything that connecting a unit with a wrapper changes, and changes nothing. */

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
  /** Why the unit needs one. */
  readonly reason: string;
  /** The drop-in is proven, and its grants and its wrapper exist. */
  readonly isApplied: boolean;
  readonly to: Connection;
  readonly wanted: readonly WantedSecret[];
  readonly grant: Grant;
  readonly startTimeoutMs: number;
  /** The ports that the operator has moved to `--to` in the program's own configuration. An undo cannot move them back. */
  readonly movedByHand: readonly number[];
}

/** `flags` are those that go to `rollcall run`. */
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
  for (const one of wanted) isRegistered(setup, one, grant);
  const needs = [...wanted.map((one) => tokenFileNameOf(one, grant)), ...files.map(({ path }) => path)].sort();
  const keeps = findKept(setup, needs, connections);
  const record: UnitRecord = { name, secrets: wanted.map((one) => one.secret), needs, keeps, ports, to };
  const startTimeoutMs = readTimeout('--start-timeout', options.startTimeout);
  // Repeating a command of 0.5.0 restarts nothing.
  const bare = wrappedConnection(unit.id, record, commands, []);
  const kept = bare.text === from?.text ? bare : wrappedConnection(unit.id, record, commands, listKeptSettings(unit));
  const isApplied = await isInEffect(context, setup, survey, kept);
  return { ...survey, kind: 'wrapper', reason, isApplied, to: kept, wanted, grant, startTimeoutMs, movedByHand };
}

/** A wrapper renews the values in its variables, but no hash. */
function assertNoLoadedHash({ files }: UnitSurvey): void {
  const loaded = files.flatMap(({ isLoaded, copies }) => (isLoaded ? copies : []));
  const { name } = loaded.find((copy) => copy.verdict === 'place' && namesHash(copy.name)) ?? {};
  if (name === undefined) return;
  const hint = `Move the hash into a file that the program opens itself. If it is unused, add --skip ${shellWord(name)}.`;
  throw new RollcallError('unit_unsupported', { reason: `\`rollcall run\` cannot update ${name} in a variable`, hint });
}

/** The journal would name the wrapper, and a pid file would make systemd take its child for the main process. */
function listKeptSettings({ settings, commands }: Unit): string[] {
  const isSet = (name: string): boolean => Boolean(settings.findLast(([key]) => key === name)?.[1]);
  return [
    ...(isSet('SyslogIdentifier') ? [] : [`SyslogIdentifier=${basename(commands[0]?.words[0] ?? '')}`]),
    ...(isSet('PIDFile') ? ['PIDFile='] : []),
  ];
}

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

/** An equal drop-in is not enough, because an earlier command may have been interrupted. */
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
