/** Re-encrypts the data of a unit that has missed a rotation. Its old key is enabled only for a while, and no rotation will do that. */
import { keyVariables, splitKeys } from '@rollcall/core/internal/uses';
import type { Context } from '../verb.ts';
import type { UnitSurvey } from './plan-files.ts';
import { readIfFile } from './read-unit.ts';

/** An accepted version that is older than the one in use, and with which the unit still encrypts. */
export interface LateKey {
  readonly secret: string;
  readonly version: number;
  readonly variablesWith: (keys: 'staying' | 'retiring' | 'both') => Readonly<Record<string, string>>;
}

/** Call before the unit's files change. */
export async function findLateKeys(context: Context, { unit, files, held }: UnitSurvey): Promise<LateKey[]> {
  const { readDotenv } = await import('@rollcall/run/internal/launch');
  const texts = await Promise.all(files.map(async ({ path }) => String(await readIfFile(context, path))));
  const variables = new Map([...Object.entries(readDotenv(texts)), ...unit.variables]);
  return held.flatMap(({ secret, versions, assignment: { list, send, accept, mayEncrypt } }): LateKey | [] => {
    const old = versions.find(({ version }) => version < send && accept.some((one) => one.version === version));
    const current = versions.find(({ version }) => version === send);
    if (list === undefined || mayEncrypt === false || old === undefined || current === undefined) return [];
    const keysIn = (name: string): string[] => splitKeys(list, variables.get(name) ?? '');
    const isOwn = (name: string): boolean =>
      list.variable === undefined
        ? keysIn(name)[0] === old.token
        : name !== list.variable && variables.get(name) === old.token;
    const variable = [...variables.keys()].find(isOwn);
    if (variable === undefined) return [];
    const foreign = keysIn(list.variable ?? variable).filter((key) => versions.every(({ token }) => token !== key));
    const chosen = { staying: [current.token], retiring: [old.token], both: [current.token, old.token] };
    const variablesWith: LateKey['variablesWith'] = (keys) => {
      const [key = '', ...others] = chosen[keys];
      return Object.fromEntries(keyVariables(list, variable, key, [...others, ...foreign]));
    };
    return { secret, version: old.version, variablesWith };
  });
}

/** Call once the program has the current version. Resolves to a warning unless its data no longer needs the old one. */
export async function moveOldData(
  context: Context,
  { unit: { id: unit }, options }: UnitSurvey,
  { secret, version, variablesWith }: LateKey,
): Promise<string | undefined> {
  const danger = `Warning: data of ${unit} may still need version ${version} of ${secret}, and becomes unreadable when that version ends.`;
  if (options.verify === undefined)
    return `${danger} Re-encrypt it before then, with the user and variables of the unit.`;
  context.progress(`Re-encrypting the data of ${unit}, which has missed a rotation of ${secret}.`);
  const { reencrypt } = await import('@rollcall/run/internal/reencrypt');
  const state = await reencrypt(async ({ command, keys }) => {
    const status = await context.io.machine.runAs({
      unit,
      script: options[command] ?? '',
      variables: variablesWith(keys),
    });
    if (status === null) throw new Error('the command has not run to its end');
    return status === 0;
  }).catch(() => 'failed');
  if (state === 'passed') return undefined;
  const cause =
    state === 'failed'
      ? '--reencrypt has failed'
      : `--verify ${state === 'unproven' ? 'passes with either key' : 'fails without it'}`;
  return `${danger} ${cause}. Re-encrypt it yourself before then, with the user and variables of the unit.`;
}
