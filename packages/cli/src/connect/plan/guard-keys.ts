/**
 * Keeps `rollcall service connect` from removing an encryption key that a program's data may still need. Connecting
 * replaces the program's key with the host's current versions, so a host that has missed a rotation could lose its only
 * copy of an old key. That is allowed only if the operator's `--verify` command shows that the data is readable without
 * the key, or if the operator passes `--drop-old-key`.
 */

import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { RollcallError } from '@rollcall/core/errors';
import { generateLike } from '@rollcall/core/internal/declaring';
import { findLost, findLostInFile, listKept, listPresent } from '@rollcall/core/internal/managed-files';
import { needsRestart } from '@rollcall/core/internal/units';
import { keyVariables, mayLoseKey, type ProgramLoss, splitKeys } from '@rollcall/core/internal/uses';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { readHeldSecrets } from '../find/held-secrets.ts';
import { readIfFile, type Unit } from '../find/read-unit.ts';
import type { ManagedFilePlan } from './managed-file.ts';
import type { UnitSurvey } from './plan-places.ts';
import { isVariable, placesOf } from './wrapper/choose-wrapper.ts';

export interface KeyOptions {
  readonly verify?: string | undefined;
  readonly dropOldKey?: boolean | undefined;
}

/** A secret that a unit is about to receive in the environment variable `variable`. */
export interface UnitKey extends HeldSecret {
  readonly variable: string;
}

interface OldKey {
  readonly token: string;
  /** The key's version number. Absent if the value matches no version that the host knows. */
  readonly version?: number;
}

/**
 * Throws `key_still_needed` if the agent would replace a key in one of these files that data may still need. A file has
 * no `--verify` command, so only `--drop-old-key` overrides this.
 */
export async function guardFileKeys(
  context: Context,
  setup: AgentSetup,
  plans: readonly ManagedFilePlan[],
  { dropOldKey }: KeyOptions,
): Promise<void> {
  const keys = (await readHeldSecrets(context, setup)).filter((held) => !mayLose(held, { isConfirmed: dropOldKey }));
  for (const plan of plans.filter(({ dropIns }) => dropIns.length > 0)) {
    const { path, secrets } = plan;
    for (const held of keys.filter(({ secret }) => secrets.includes(secret))) {
      const [lost] = findLostInFile(held, plan, await readIfFile(context, path));
      if (lost !== undefined) throw refusal(held, lost, `the agent would replace that key in ${path}`);
    }
  }
}

/**
 * Throws `key_still_needed` if the unit would lose a key that its data may need. `paths` are the unit's files.
 *
 * If a key would be lost, runs `--verify` as the unit. The command must pass with only the remaining keys, and must
 * fail with a random key. Even then, a running program that may still encrypt with the old key must be stopped first.
 * Changes no files or settings.
 */
export async function guardUnitKey(
  context: Context,
  unit: Unit,
  paths: readonly string[],
  key: UnitKey,
  { verify, dropOldKey }: KeyOptions,
): Promise<void> {
  if (mayLose(key, { isConfirmed: dropOldKey })) return;
  const { readDotenv } = await import('@rollcall/run/internal/launch');
  const { list } = key.assignment;
  const files = await Promise.all(paths.map((path) => readIfFile(context, path)));
  const variables = { ...readDotenv(files.map(String)), ...Object.fromEntries(unit.variables) };
  const listed = list ? splitKeys(list, variables[list.variable ?? key.variable] ?? '') : [];
  const currentKey =
    list && (list.variable ?? key.variable) === key.variable ? listed.shift() : variables[key.variable];
  // Whether the value matches none of the versions that this host knows.
  const isForeign = (text: string): boolean => key.versions.every(({ token }) => token !== text.trim());
  // A value from a file is uncertain if the files contain a known version, which dotenv may merely parse differently.
  const isCertain = unit.variables.has(key.variable) || listPresent(key, files).length === 0;
  const contents = [...files, ...[...unit.variables].map((pair) => Buffer.from(pair.join('=')))];
  const lost = [
    ...(currentKey && isCertain && isForeign(currentKey) ? [{ token: currentKey }] : []),
    ...findLost(key, contents, list !== undefined),
  ];
  const kept = listKept(key, list !== undefined).map(({ token }) => token);
  const staying = [...kept, ...listed.filter((one) => isForeign(one) && one !== currentKey)];
  const run = (script: string, [token = '', ...others]: readonly string[]): Promise<number | null> => {
    const set = list ? keyVariables(list, key.variable, token, others) : [[key.variable, token] as const];
    const hide = (text: string): string => lost.reduce((rest, old) => rest.replaceAll(old.token, () => token), text);
    return runInUnit(context, unit, script, [
      ...[...unit.variables].map(([name, text]) => [name, hide(text)] as const),
      ...set,
    ]);
  };
  const [first] = lost;
  const isSeen = Boolean(currentKey) || listPresent(key, contents).length > 0;
  if (!isSeen && verify !== undefined) return guardUnseenKey(context, unit, key, verify, () => run(verify, staying));
  if (first === undefined) return;
  if (verify === undefined)
    throw refusal(key, first, 'you did not pass --verify to test whether its data needs that key');

  context.progress(`Running --verify without ${nameOf(key, first)}.`);
  const status = await run(verify, staying);
  // Repeat a successful run with a random key, as a control. A command that still passes reads no data, or gets its
  // keys from somewhere else.
  const proof =
    status !== 0
      ? 'incomplete'
      : (await run(verify, [generateLike(kept[0] ?? '', context.io.random)]))
        ? 'passed'
        : 'unproven';
  if (!mayLose(key, { proof })) throw refusal(key, first, describeVerify(status));
  if (needsRestart(unit.properties) && !kept.includes(currentKey ?? '')) {
    const hint = `--verify passes now. Run \`systemctl stop ${unit.id}\`, repeat this command, and start the unit.`;
    throw refusal(key, first, 'the running program may still encrypt with that key', hint);
  }
}

/**
 * Handles a unit in which no key was found. The program may read one from a file that Rollcall does not know, and the
 * wrapper's variable would override it. Throws `key_still_needed` if `--verify` passes only without that variable.
 */
async function guardUnseenKey(
  context: Context,
  unit: Unit,
  key: UnitKey,
  verify: string,
  runConnected: () => Promise<number | null>,
): Promise<void> {
  context.progress(`Running --verify, because Rollcall finds no version of ${key.secret} in the unit.`);
  if (mayLose(key, { proof: (await runConnected()) === 0 ? 'passed' : 'incomplete' })) return;
  // Only warn if the command fails both ways. A new host has no data yet, and the command may need another secret that
  // only the wrapper supplies.
  if ((await runInUnit(context, unit, verify, [...unit.variables])) !== 0) {
    context.progress(
      `warning: --verify fails with and without ${key.secret}, so check that the program reads its data`,
    );
    return;
  }
  const hint = 'Add the file that contains the program’s key to the command.';
  throw refusal(key, { token: '' }, `--verify passes only without Rollcall's ${key.variable}`, hint);
}

/** Whether the program may lose a version: the secret cannot encrypt data, or `grounds` justify the loss. */
function mayLose({ assignment }: HeldSecret, grounds: Omit<ProgramLoss, 'by'>): boolean {
  return mayLoseKey((assignment.mayEncrypt ?? assignment.isKey) ? 'likely' : 'none', { by: 'connect', ...grounds });
}

/** Runs a script as the unit with these variables, and returns its exit status, or null if that is unknown. */
function runInUnit(
  { io }: Context,
  { id: unit }: Unit,
  script: string,
  variables: readonly (readonly [name: string, value: string])[],
): Promise<number | null> {
  return io.machine.runAs({ unit, script, variables: Object.fromEntries(variables) });
}

function describeVerify(status: number | null): string {
  return status === 0
    ? '--verify also passes with a random key'
    : `--verify fails without that key (status ${status ?? 'unknown'})`;
}

function nameOf({ secret }: HeldSecret, { version }: OldKey): string {
  return version === undefined
    ? `a value of ${secret} that this host does not know`
    : `version ${version} of ${secret}`;
}

function refusal(
  held: HeldSecret,
  lost: OldKey,
  because: string,
  remedy: string = adviseKeeping(held, lost),
): RollcallError {
  const hint = `${remedy} If no data needs the key, add --drop-old-key. See docs/reference/key-gate.md.`;
  return new RollcallError('key_still_needed', { cause: `it uses ${nameOf(held, lost)}, and ${because}`, hint });
}

/** Returns what the operator can do so that the program keeps the old key. */
function adviseKeeping({ secret, assignment: { list, accept } }: HeldSecret, { version }: OldKey): string {
  if (list === undefined)
    return `The program needs a list of keys. On the hub, run \`rollcall secret declare ${secret} --use encrypts --list VARIABLE=FORMAT\`.`;
  if (version === undefined)
    return 'If the value is an old version, enable that version on the hub with `rollcall secret enable`. Otherwise, import the value as a separate secret.';
  if (accept.some((one) => one.version === version))
    return `Add the line ${list.variable}= to the file, and do not exclude that line with --skip.`;
  return `On the hub, run \`rollcall secret enable ${secret} --version ${version} --for 1d\`, and connect the unit with --reencrypt and --verify, which re-encrypts its data. Otherwise, re-encrypt the data yourself within that day.`;
}

/**
 * Throws `key_still_needed` if a unit without a wrapper would lose a key that its data may need. `--verify` applies
 * only to keys that the unit receives in a variable, and other keys are treated as in `guardFileKeys`. Call it before
 * the agent manages the unit's files.
 */
export async function guardPlainKeys(
  context: Context,
  setup: AgentSetup,
  { unit, files, held, options }: UnitSurvey,
): Promise<void> {
  const verified: string[] = [];
  for (const key of options.verify === undefined ? [] : held) {
    const own = files.filter(({ secrets, dropIns }) => secrets.includes(key.secret) && dropIns.length > 0);
    const places = placesOf(own, key.secret);
    const list = key.assignment.list?.variable;
    const variable = [...unit.variables.keys()].find((name) => name !== list && isVariable(unit, places, name));
    const lacksListSetting = list !== undefined && own.some(({ withList }) => !withList.includes(key.secret));
    if (variable === undefined || lacksListSetting) continue;
    const paths = own.map(({ path }) => path);
    await guardUnitKey(context, unit, paths, { ...key, variable }, options);
    verified.push(key.secret);
  }
  const rest = files.map((file) => ({ ...file, secrets: file.secrets.filter((one) => !verified.includes(one)) }));
  await guardFileKeys(context, setup, rest, options);
}
