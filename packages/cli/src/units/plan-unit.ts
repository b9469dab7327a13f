/** Works out everything that connecting a unit changes, and changes nothing. */

import { resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import type { Command } from '@rollcall/core/internal/units';
import { DEFAULT_STATE_DIR } from '../agent-state.ts';
import {
  type Grant,
  isDaemon,
  type RunOptions,
  readGrant,
  readKeyCommands,
  readSecrets,
  readService,
  readTimeout,
  toServiceName,
  type WantedSecret,
} from '../run/read-options.ts';
import { assertAssigned, isRegistered, tokenFileNameOf } from '../run/register.ts';
import { type AgentSetup, choiceFlags, tokenFilesOf } from '../services/local-agent.ts';
import {
  assertChoicesUsed,
  type ManagedFilePlan,
  planManagedFile,
  readHeldSecrets,
  type WantedFile,
} from '../services/managed-files.ts';
import { usageError } from '../usage-error.ts';
import { type Context, optionKeyOf, type VerbOptions } from '../verb.ts';
import { checkRewrite } from './check-rewrite.ts';
import { type Connection, formatDropIn, readConnections, type UnitRecord } from './drop-in.ts';
import { findFiles, findValues, variableFor } from './find-secrets.ts';
import type { KeyOptions } from './guard-keys.ts';
import { assertWrappable, isJob } from './judge-unit.ts';
import { planPorts } from './plan-ports.ts';
import type { Unit } from './read-unit.ts';
import { placeholderOf, rewriteCommand, wrapCommand } from './wrap-command.ts';

export interface UnitRequest {
  readonly unit: Unit;
  readonly paths: readonly string[];
  readonly options: RunOptions & KeyOptions & Pick<WantedFile, 'force' | 'place' | 'skip'>;
  /** Those that go to `rollcall run`. */
  readonly flags: readonly VerbOptions[];
}

export interface UnitPlan {
  readonly request: UnitRequest;
  readonly from: Connection | undefined;
  readonly to: Connection;
  readonly commands: readonly Command[];
  readonly wanted: readonly WantedSecret[];
  readonly grant: Grant;
  readonly files: readonly ManagedFilePlan[];
  readonly startTimeoutMs: number;
}

const OF_UNIT_FILE = { settings: { reload_command: ['/bin/systemctl', 'daemon-reload'] } };

export async function planUnit(context: Context, setup: AgentSetup, request: UnitRequest): Promise<UnitPlan> {
  const { unit, paths } = request;
  const connections = await readConnections(context);
  const from = connections.find((one) => one.unit === unit.id);
  const others = connections.filter((one) => one !== from);
  const chosen =
    request.options.secret && readSecrets({ ...request.options, restart: true }).map(({ secret }) => secret);
  for (const secret of chosen ?? []) await assertAssigned(context, setup, secret);
  const all = await readHeldSecrets(context, setup);
  const held = all.filter(({ secret }) => chosen?.includes(secret) ?? true);
  // A file that an earlier command named must not go stale because this one only changes a flag.
  const found = await findFiles(
    context,
    setup,
    unit,
    { given: paths, earlier: from?.needs.filter((one) => one.includes('/')) ?? [] },
    held,
  );
  assertWrappable(
    unit,
    found.map(({ path }) => path),
    choiceFlags(request.options),
  );
  const { force, place, skip } = request.options;
  const plans: ManagedFilePlan[] = [];
  const passed: string[] = [];
  for (const { path, secrets } of found) {
    const isUnitFile = unit.unitFiles.includes(path);
    const file = await planManagedFile(context, setup, {
      path,
      secrets: secrets.length > 0 ? secrets : chosen,
      ...{ force, place, skip },
      beside: found.flatMap((other) => (other.path === path ? [] : [other.content])),
      ...(isUnitFile && OF_UNIT_FILE),
    });
    plans.push(file);
    if (!isUnitFile && file.secrets.length > 0) passed.push(file.path);
  }
  assertChoicesUsed(request.options, plans);
  const files = plans.filter(({ secrets }) => secrets.length > 0);

  const options = withDefaults(request, files);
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
    ...formatFlags(request.flags, { ...options, secret, to, state, file: passed.sort() }),
  ];
  const commands = programs.map((program) => wrapCommand(wrapper, program));

  const { User = 'root' } = unit.properties;
  const grant = ['root', '0'].includes(User) ? {} : readGrant(User);
  const name = options.name ?? nameOf(unit);
  if (options.listen && !from?.needs.includes(name) && (await isNameTaken(context, setup, name)))
    throw usageError(`this host already has a service ${name}`, 'Choose another name with --name.');
  for (const one of wanted) isRegistered(setup, one, grant);
  const needs = [...wanted.map((one) => tokenFileNameOf(one, grant)), ...files.map(({ path }) => path)].sort();
  const keeps = needs.filter((one) => isIndependent(setup, one, connections));
  const record: UnitRecord = { name, secrets: wanted.map((one) => one.secret), needs, keeps, ports, to };
  const startTimeoutMs = readTimeout('--start-timeout', options.startTimeout);
  return {
    request,
    from,
    to: { ...record, unit: unit.id, text: formatDropIn(unit.id, record, commands) },
    commands,
    wanted,
    grant,
    files,
    startTimeoutMs,
  };
}

const nameOf = ({ id }: Unit): string => toServiceName(id.replace(/\.service$/, ''));

/** Also applies the checks of `rollcall run`, which would otherwise fail only after the program has stopped. */
function withDefaults({ unit, options }: UnitRequest, files: readonly ManagedFilePlan[]): RunOptions {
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
  const filled = { name: nameOf(unit), ...options, secret, restart: (options.listen ?? options.hold) === undefined };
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
async function isNameTaken({ io }: Context, setup: AgentSetup, name: string): Promise<boolean> {
  const entries = await io.configFiles.list(`${setup.home}/tokens`);
  return (
    tokenFilesOf(setup).some((file) => file.name === name) ||
    (entries.includes(name) && !entries.includes(`${name}.run`))
  );
}

/** Whether a person has set up this grant or file apart from any unit. */
function isIndependent(setup: AgentSetup, need: string, connections: readonly Connection[]): boolean {
  const user = connections.find(({ needs }) => needs.includes(need));
  return user?.keeps.includes(need) ?? tokenFilesOf(setup).some(({ name, path }) => name === need || path === need);
}
