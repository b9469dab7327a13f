/** Works out everything that connecting a unit with a wrapper changes, and changes nothing. */

import { basename, resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { namesHash } from '@rollcall/core/internal/managed-files';
import { isJob } from '@rollcall/core/internal/units';
import { shellWord } from '@rollcall/protocol';
import { DEFAULT_STATE_DIR } from '../config/agent-state.ts';
import {
  type Grant,
  isDaemon,
  type RunOptions,
  readGrant,
  readKeyCommands,
  readSecrets,
  readService,
  readTimeout,
  type WantedSecret,
} from '../run/read-options.ts';
import { isRegistered, tokenFileNameOf } from '../run/register.ts';
import { type AgentSetup, choiceFlags, tokenFilesOf } from '../services/local-agent.ts';
import { usageError } from '../usage-error.ts';
import { type Context, optionKeyOf, type VerbOptions } from '../verb.ts';
import { checkRewrite } from './check-rewrite.ts';
import { type Connection, findKept, type UnitRecord, wrappedConnection } from './drop-in.ts';
import { findValues, variableFor } from './find-secrets.ts';
import { assertWrappable } from './judge-unit.ts';
import type { UnitSurvey } from './plan-files.ts';
import { planPorts } from './plan-ports.ts';
import { serviceNameOf, type Unit } from './read-unit.ts';
import { placeholderOf, rewriteCommand, wrapCommand } from './wrap-command.ts';

export interface UnitPlan extends UnitSurvey {
  readonly to: Connection;
  readonly wanted: readonly WantedSecret[];
  readonly grant: Grant;
  readonly startTimeoutMs: number;
}

/** `flags` are those that go to `rollcall run`. */
export async function planUnit(
  context: Context,
  setup: AgentSetup,
  survey: UnitSurvey,
  flags: readonly VerbOptions[],
): Promise<UnitPlan> {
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
  const programs = unit.commands.map((one) => rewriteCommand(unit, one, { moves, ...findValues(unit, wanted, held) }));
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
  return { ...survey, to: kept, wanted, grant, startTimeoutMs };
}

/** A wrapper renews the values in its variables, but no hash. */
function assertNoLoadedHash({ files }: UnitSurvey): void {
  const loaded = files.flatMap(({ isLoaded, copies }) => (isLoaded ? copies : []));
  const { name } = loaded.find((copy) => copy.verdict === 'place' && namesHash(copy.name)) ?? {};
  if (name === undefined) return;
  const hint = `Move the hash into a file that the program opens itself. If it is unused, add --skip ${shellWord(name)}.`;
  throw new RollcallError('unit_unsupported', { reason: `\`rollcall run\` cannot renew ${name} in a variable`, hint });
}

/** The journal would name the wrapper, and a pid file would make systemd take its child for the main process. */
function listKeptSettings({ settings, commands }: Unit): string[] {
  const isSet = (name: string): boolean => Boolean(settings.findLast(([key]) => key === name)?.[1]);
  return [
    ...(isSet('SyslogIdentifier') ? [] : [`SyslogIdentifier=${basename(commands[0]?.words[0] ?? '')}`]),
    ...(isSet('PIDFile') ? ['PIDFile='] : []),
  ];
}

/** Also applies the checks of `rollcall run`, which would otherwise fail only after the program has stopped. */
export function withDefaults({ unit, options, files }: UnitSurvey): RunOptions {
  const secret = options.secret ?? [...new Set(files.flatMap(({ secrets }) => secrets))].sort();
  if (secret.length === 0) throw new RollcallError('unit_secret_missing');
  if (options.listen && options.secret === undefined && secret.length > 1)
    throw usageError(
      'the unit has several secrets, and --listen checks only one',
      `Name them all, and that one first: --secret ${secret.join(' ')}.`,
    );
  readTimeout('--drain-timeout', options.drainTimeout);
  if (isJob(unit.properties)) {
    if (isDaemon(options)) throw usageError(`${unit.id} is a job`, 'Leave out --restart, --listen and --hold.');
    return { ...options, secret };
  }
  const filled = {
    name: serviceNameOf(unit),
    ...options,
    secret,
    restart: (options.listen ?? options.hold) === undefined,
  };
  readService(filled, '');
  readKeyCommands(filled);
  return filled;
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

/** A proxy may still include the token file of a removed service, and the undo would delete it. */
export async function assertNameFree({ io }: Context, setup: AgentSetup, name: string): Promise<void> {
  const entries = await io.configFiles.list(`${setup.home}/tokens`);
  if (
    tokenFilesOf(setup).some((file) => file.name === name) ||
    (entries.includes(name) && !entries.includes(`${name}.run`))
  )
    throw usageError(`this host already has a service ${name}`, 'Choose another name with --name.');
}
