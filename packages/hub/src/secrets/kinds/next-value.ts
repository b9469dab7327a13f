/** Chooses the value of the version that a rotation adds. */

import { utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { parseGivenSuccessor } from '@rollcall/core/internal/credentials';
import { assertValueFits, chooseFormat, generateNext, isOwnToken } from '@rollcall/core/internal/declaring';
import { findProfileNamed } from '@rollcall/core/internal/secret-kinds';
import type { Tx } from '../../database/schema.ts';
import type { Caches } from '../../hub.ts';
import { verifyNextValue } from '../issued-login/check-start.ts';
import { readDeclaration, writeDeclaration } from '../policy/declarations.ts';
import type { VersionRecord } from '../versions/secrets.ts';
import { textOf } from '../versions/value-text.ts';
import { readCredentialKind } from './read-kind.ts';

/** Returns `undefined` if an issuer creates the value. A random token would lock out the callers of another system. */
export async function chooseNextValue(
  hub: Caches,
  tx: Tx,
  current: VersionRecord,
  to: number,
  given: string | undefined,
): Promise<Uint8Array | undefined> {
  const { secret } = current;
  const source = findProfileNamed(await readCredentialKind(hub, tx, secret))?.source;
  if (source === 'issuer') {
    if (given !== undefined) throw new RollcallError('issuer_value_refused');
    return undefined;
  }
  const declared = await readDeclaration(tx, hub.vault, secret);
  if (given === undefined) {
    if (source === 'operator') throw new RollcallError('issuer_value_missing', { secret });
    const value = generateNext(declared, textOf(current), hub.random);
    const generated = [...(declared.generated ?? []).filter((one) => one === current.version || one === to - 1), to];
    if (!isOwnToken(value)) await writeDeclaration(tx, hub.vault, secret, { ...declared, generated });
    return utf8(value);
  }
  const text = parseGivenSuccessor(textOf(current) ?? '', given);
  const value = await verifyNextValue(hub, tx, current, text);
  assertValueFits(declared, text);
  // A format that cannot be kept would fail the next rotation, perhaps after a leak.
  chooseFormat(declared, text);
  return value;
}
