/** Finds the keys with which a unit still encrypts because it has missed a rotation. */

import { keyVariables, splitKeys } from '@rollcall/core/internal/uses';
import type { Context } from '../../verb.ts';
import type { UnitSurvey } from '../plan/plan-places.ts';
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
