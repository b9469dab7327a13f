/** Reads the state directory of the first release, e74c039. The agent converts in memory, and writes only today's format. */

import * as decode from '@rollcall/core/internal/decode';
import { type JsonObject, type JsonValue, parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Files } from '@rollcall/core/ports';
import { systemCode } from '../state/files-on-disk.ts';

/** Keeps the last slot that the first release wrote. */
export const OLD_STATE_COPY = 'state.e74c039';

const fieldNames: ReadonlyMap<string, string> = new Map([
  ['enrolment', 'joining'],
  ['hits', 'uses'],
  ['life', 'incarnation'],
  ['present', 'send'],
  ['sinks', 'tokenFiles'],
  ['step', 'revision'],
  ['wrapKeys', 'hostKeys'],
]);

/** Both formats have the number 1. */
export function isOldState(state: JsonValue): boolean {
  return decode.isObject(state) && 'wrapKeys' in state;
}

/** Returns a state of today's format unchanged. Throws `malformed_json`. */
export function upgradeState(stored: JsonValue): JsonValue {
  if (!isOldState(stored)) return stored;
  const { listener, statements, ...state } = decode.anyObject(renameFields(stored), 'state');
  const times = decode.list(decode.anyObject, limits.statementsPerAnswer)(statements, 'statements');
  return {
    ...state,
    // That release had one kind of statement, and one hub key.
    statements: times.map((time) => ({ ...time, kind: 'master-version-in-force', serial: 1 })),
    certificates: listener === undefined ? {} : { listener: withIssuer(decode.anyObject(listener, 'listener'), state) },
  };
}

/** The record of token files in the file `name`, or else the one of the first release, which the agent never changes. */
export async function readTokenFileRecords(
  files: Pick<Files, 'read'>,
  directory: string,
  name: string,
): Promise<JsonValue> {
  const read = async (file: string) => parseJson(await files.read(`${directory}/${file}`, limits.stateFileMaxBytes));
  try {
    return await read(name);
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
    return renameFields(await read('sinks.json'));
  }
}

export function renameFields(value: JsonValue): JsonValue {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(renameFields);
  return Object.fromEntries(
    // An operator chooses the names in `keys`.
    Object.entries(value).map(([name, field]) => [
      fieldNames.get(name) ?? name,
      name === 'keys' ? field : renameFields(field),
    ]),
  );
}

/** The root issued certificates itself. A rotation of the authority needs the issuer in the chain, to replace the leaf. */
function withIssuer(slot: JsonObject, { roots }: JsonObject): JsonObject {
  if (slot['current'] === undefined) return slot;
  const current = decode.anyObject(slot['current'], 'listener');
  const chain = decode.anyList(limits.certificateChain)(current['chain'], 'chain');
  const issuers = decode.anyList(limits.trustBundleRoots)(roots, 'roots');
  return { ...slot, current: { ...current, chain: [...chain, ...issuers].slice(0, 2) } };
}
